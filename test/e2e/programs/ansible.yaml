# The test runs one tag at a time, and checks the results of the tasks by their names.
- hosts: localhost
  gather_facts: false
  module_defaults:
    kubernetes.core.k8s: { namespace: ansible }
    kubernetes.core.k8s_info: { namespace: ansible }
    kubernetes.core.k8s_scale: { namespace: ansible }
    kubernetes.core.k8s_log: { namespace: ansible }
    kubernetes.core.k8s_exec: { namespace: ansible, pod: files }
    kubernetes.core.k8s_cp: { namespace: ansible, pod: files }
  tasks:
    - tags: deploy
      block:
        - name: apply
          kubernetes.core.k8s:
            { src: "{{ home }}/shop.yaml", apply: true, wait: true, wait_sleep: 1 }
        - name: apply again
          kubernetes.core.k8s: { src: "{{ home }}/shop.yaml", apply: true }
        - name: patch
          kubernetes.core.k8s: { src: "{{ home }}/shop.yaml" }
        - name: info
          kubernetes.core.k8s_info: { kind: Pod, label_selectors: [app=web] }
        - name: log
          kubernetes.core.k8s_log: { name: files }
        - name: exec
          kubernetes.core.k8s_exec: { command: sh -c 'echo out; echo err >&2; exit 7' }
          failed_when: false

    - tags: upload
      name: upload
      kubernetes.core.k8s_cp: { local_path: "{{ home }}/sent", remote_path: /tmp/copy }

    - tags: download
      name: download
      kubernetes.core.k8s_cp:
        { state: from_pod, remote_path: /tmp/copy, local_path: "{{ home }}/received" }

    - tags: scale
      name: scale
      kubernetes.core.k8s_scale:
        {
          api_version: apps/v1,
          kind: Deployment,
          name: web,
          replicas: 4,
          wait_timeout: 90,
          wait_sleep: 1,
        }

    - tags: drain
      name: drain
      kubernetes.core.k8s_drain:
        name: "{{ node }}"
        delete_options: { ignore_daemonsets: true, force: true, wait_timeout: 90, wait_sleep: 1 }

    - tags: remove
      block:
        - name: uncordon
          kubernetes.core.k8s_drain: { name: "{{ node }}", state: uncordon }
        - name: remove
          kubernetes.core.k8s:
            { src: "{{ home }}/shop.yaml", state: absent, wait: true, wait_sleep: 1 }

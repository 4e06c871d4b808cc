# The state is a Secret, and its lock a Lease. KUBE_CONFIG_PATH names the cluster.
terraform {
  backend "kubernetes" {
    namespace     = "opentofu"
    secret_suffix = "shop"
  }
  required_providers {
    kubernetes = { source = "registry.terraform.io/hashicorp/kubernetes" }
    helm       = { source = "registry.terraform.io/hashicorp/helm" }
  }
}

variable "image" { default = "k8s-demo:latest" }

# The pods of the Deployment start only when a ConfigMap of this name exists.
variable "gate" { default = "kube-root-ca.crt" }

resource "kubernetes_namespace_v1" "shop" {
  metadata { name = "tofu-shop" }
}

locals {
  namespace = kubernetes_namespace_v1.shop.metadata[0].name
  labels    = { app = "web" }
}

resource "kubernetes_service_account_v1" "web" {
  metadata {
    name      = "web"
    namespace = local.namespace
  }
}

resource "kubernetes_secret_v1" "token" {
  metadata {
    name        = "token"
    namespace   = local.namespace
    annotations = { "kubernetes.io/service-account.name" = kubernetes_service_account_v1.web.metadata[0].name }
  }
  type = "kubernetes.io/service-account-token"
}

resource "kubernetes_config_map_v1" "settings" {
  metadata {
    name      = "settings"
    namespace = local.namespace
  }
  data = { color = "blue" }
}

resource "kubernetes_deployment_v1" "web" {
  metadata {
    name      = "web"
    namespace = local.namespace
  }
  spec {
    replicas = 2
    selector { match_labels = local.labels }
    template {
      metadata { labels = local.labels }
      spec {
        service_account_name             = kubernetes_service_account_v1.web.metadata[0].name
        termination_grace_period_seconds = 1
        container {
          name              = "web"
          image             = var.image
          image_pull_policy = "Never"
          env_from {
            config_map_ref { name = var.gate }
          }
          resources { requests = { cpu = "0.01", memory = "16Mi" } }
        }
      }
    }
  }
}

resource "kubernetes_service_v1" "web" {
  metadata {
    name      = "web"
    namespace = local.namespace
  }
  spec {
    type     = "NodePort"
    selector = local.labels
    port {
      port        = 80
      target_port = 3000
    }
  }
}

# This resource takes its types from the OpenAPI document, plans with a dry run, and applies on the server.
resource "kubernetes_manifest" "report" {
  manifest = {
    apiVersion = "batch/v1"
    kind       = "CronJob"
    metadata   = { name = "report", namespace = "opentofu" }
    spec = {
      schedule = "0 3 * * *"
      suspend  = true
      jobTemplate = { spec = { template = { spec = {
        restartPolicy = "Never"
        containers    = [{ name = "main", image = var.image }]
      } } } }
    }
  }
}

resource "helm_release" "notes" {
  name      = "notes"
  namespace = local.namespace
  chart     = "${path.module}/chart"
  set       = [{ name = "image", value = var.image }]
}

# The values that differ by site, and all secrets, come from a file given with --values.
name: shop
namespace: shop
selector: all
values:
  greeting: Welcome
  probe: /
rollout:
  soakSeconds: 1 # make it minutes for real shops
  deadlineSeconds: 600

# shellcheck shell=sh
# Turns the labels of the pod's Kubernetes node into settings. A label that is missing sets nothing.
node=$(api_get "/api/v1/nodes/$NODE_NAME")
printf '%s' "$node" | jq -r '.metadata.labels | {zone: .[env.ZONE_LABEL], region: .[env.REGION_LABEL]}
    | to_entries[] | select(.value) | "\(.key) = \(.value)"' >/run/site/cairn.conf
cat /run/site/cairn.conf

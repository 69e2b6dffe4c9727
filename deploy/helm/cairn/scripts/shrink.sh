# shellcheck shell=sh
# Decommissions the pods that are about to go. If none is, Cairn is not asked: an upgrade may be what repairs it.
# The list is empty before the first installation.
found=$(api_get "/apis/apps/v1/namespaces/$NAMESPACE/statefulsets?fieldSelector=metadata.name=$NAME")
running=$(printf '%s' "$found" | jq '.items[0].spec.replicas // 0')
[ "$running" -gt "$REPLICAS" ] || exit 0

status=$(cairn status --json)
leaving() { # CONDITION
    printf '%s' "$status" | jq 'if .nodes == [] then error("the node is in no cluster") else .nodes[] end
        | select(.address | capture("-(?<pod>[0-9]+)[.]\(env.DOMAIN):").pod | tonumber >= (env.REPLICAS | tonumber))
        | select('"$1"') | .id'
}
members=$(leaving '.state != "removed"')
all=$(leaving true)

# All are drained first, so that no data moves between them, and so that a refusal can still be undone.
for id in $members; do
    cairn node drain "$id" --no-wait && continue
    for drained in $members; do cairn node undrain "$drained"; done
    exit 1
done
for id in $members; do cairn node drain "$id"; done
# A decommissioned node ends at once. Before that, its readiness probe must have taken it out of the service.
sleep 20
for id in $all; do cairn node decommission "$id" --wait; done

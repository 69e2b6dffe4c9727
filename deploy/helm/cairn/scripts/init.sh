# shellcheck shell=sh
# Founds the cluster and creates its first user. If it is cut short, the next attempt does what is left.
cairn init --if-needed --wait 10m
users=$(cairn user list --json)
if [ "$(printf '%s' "$users" | jq 'any(.users[]; .login)')" = false ]; then
    cairn user create "$(cat /run/admin/username)" --role admin --password-stdin </run/admin/password
fi

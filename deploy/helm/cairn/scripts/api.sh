# shellcheck shell=sh
# Prints an object of the Kubernetes API. The chart puts this before the scripts that need it.
api_get() {
    case $KUBERNETES_SERVICE_HOST in
    *:*) host="[$KUBERNETES_SERVICE_HOST]" ;;
    *) host=$KUBERNETES_SERVICE_HOST ;;
    esac
    echo "Authorization: Bearer $(cat /run/api/token)" |
        curl --silent --show-error --fail --max-time 30 --retry 3 --noproxy '*' --cacert /run/api/ca.crt --header @- \
            "https://$host:$KUBERNETES_SERVICE_PORT$1"
}

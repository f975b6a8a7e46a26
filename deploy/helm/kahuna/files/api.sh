# shellcheck shell=sh
# Functions that precede each Job's script.

# api PATH [OPTION...]: calls the API server with the Job's service account. Prints the answer without white space, and
# then its status code. The options are curl's.
api() {
  account=/var/run/secrets/kubernetes.io/serviceaccount
  host=$KUBERNETES_SERVICE_HOST
  case $host in *:*) host="[$host]" ;; esac
  url=https://$host:$KUBERNETES_SERVICE_PORT$1
  shift
  curl -sSg --noproxy '*' --cacert "$account/ca.crt" -H "Authorization: Bearer $(cat "$account/token")" \
    -w '%{http_code}' "$@" "$url" | tr -d ' \n'
}

# exists PATH: whether that object exists. Its text is in $answer afterwards. Any other failure ends the script.
exists() {
  answer=$(api "$1")
  case $answer in
    *200) return 0 ;;
    *404) return 1 ;;
  esac
  echo "cannot read $1: $answer" >&2
  exit 1
}

# pods_of NAME: prints the size of that StatefulSet, or nothing if there is none.
pods_of() {
  exists "/apis/apps/v1/namespaces/$NAMESPACE/statefulsets/$1/scale" || return 0
  pods=$(echo "$answer" | sed -n 's/.*"spec":{"replicas":\([0-9]*\).*/\1/p')
  echo "${pods:-0}"
}

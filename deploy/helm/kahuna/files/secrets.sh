# shellcheck shell=sh
# secrets.sh NAME REFUSAL DNS_NAMES KIND...: creates each missing Secret NAME-KIND, where a kind is root or tls.
# Only a new cluster gets them. A running cluster would lose its clients by a new password or CA, so the script then
# prints REFUSAL and fails.
set -eu
name=$1 refusal=$2 dns_names=$3
shift 3
secrets=/api/v1/namespaces/$NAMESPACE/secrets
umask 077
folder=$(mktemp -d -p /dev/shm)
trap 'rm -r "$folder"' EXIT
cd "$folder"

field() { printf '"%s":"%s"' "$1" "$(base64 -w0 "$1")"; }

root_data() {
  printf %s "$(openssl rand -hex 16)" >password
  data=$(field password)
}

# The CA's key is not kept, so nobody can issue a further certificate of a node.
tls_data() {
  new="openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 3650"
  $new -subj "/CN=$name-ca" -addext keyUsage=critical,keyCertSign,cRLSign -keyout ca.key -out ca.crt
  $new -subj "/OU=kahuna-node/CN=$name" -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE \
    -addext "subjectAltName=IP:127.0.0.1,$dns_names" -keyout tls.key -out tls.crt
  data=$(field ca.crt),$(field tls.crt),$(field tls.key)
}

for kind; do
  if exists "$secrets/$name-$kind"; then continue; fi
  running=$(pods_of "$name")
  if [ -n "$running" ]; then
    echo "$refusal" >&2
    exit 1
  fi
  "${kind}_data"
  printf '{"metadata":{"name":"%s"},"data":{%s}}' "$name-$kind" "$data" >secret.json
  answer=$(api "$secrets" -H 'Content-Type: application/json' --data-binary @secret.json)
  case $answer in
    *201) echo "created the Secret $name-$kind" ;;
    *)
      echo "cannot create the Secret $name-$kind: $answer" >&2
      exit 1
      ;;
  esac
done

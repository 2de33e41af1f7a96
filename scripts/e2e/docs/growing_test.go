package docs

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

const growingGuide = "three-regions.md"

// growing returns the commands of growingGuide for a reader whose first node sends mail, exports events and
// orders certificates.
func growing(t *testing.T, network *harness.Network, authority *harness.Authority) string {
	t.Helper()
	harness.Needs(t, "pebble", "openssl")
	pebble, err := harness.LookPath("pebble")
	require.NoError(t, err)

	cert, key := authority.Issue("eu2.example.org")
	config := t.TempDir() + "/pebble.json"
	write(t, config, fmt.Sprintf(`{"pebble": {
		"listenAddress": ":14000", "managementListenAddress": ":15000", "certificate": %q, "privateKey": %q,
		"httpPort": 80, "tlsPort": 443, "keyAlgorithm": "ecdsa", "retryAfter": {"authz": 1, "order": 1},
		"profiles": {"default": {"description": "90 days", "validityPeriod": 7776000}}}}`, cert, key))

	variables := fmt.Sprintf("pebble=%q pebble_config=%q mailbox=%q", pebble, config, serveMail(t, network, authority))
	return variables + leaderDuties + strings.ReplaceAll(guide(t, growingGuide), "198.51.100.1", "$(address_of us1)")
}

// leaderDuties sets up mail, exports and certificates on eu1 only. The issuer runs on eu2, and validates each order.
const leaderDuties = `
point_domain_to() { echo "$(address_of $1) get.acme.org" >"$HOME/issuer.hosts"; }
point_domain_to eu1
PEBBLE_VA_NOSLEEP=1 PEBBLE_AUTHZREUSE=0 PEBBLE_WFE_NONCEREJECT=0 nsenter --net=/run/netns/eu2 unshare --mount \
	sh -c 'mount --bind "$HOME/issuer.hosts" /etc/hosts && exec "$0" -config "$1"' "$pebble" "$pebble_config" >"$HOME/pebble.log" 2>&1 &
eventually curl -fso "$HOME/issuer.pem" https://eu2.example.org:15000/roots/0
cat "$CURL_CA_BUNDLE" "$HOME/issuer.pem" >"$HOME/roots.pem"
CURL_CA_BUNDLE=$HOME/roots.pem

echo ` + mailPassword + ` >/mnt/smtp-password # all servers have a copy
cat >>etc/config.yaml <<'END'
smtp-url: smtp://gateway@` + mailServer + `:587
smtp-password-file: /mnt/smtp-password
smtp-from: "\"Acme's #1: $HOME\" <gateway@acme.org>"
export-to: /var/lib/tallygate/exported
export-format: csv
allow-private-origins: true
acme-directory: [https://eu2.example.org:14000/dir]
END
unset TALLYGATE_GATEWAY_TLS_{LISTEN,CERT,KEY} TALLYGATE_ALLOW_PRIVATE_ORIGINS
tallygate geo update
systemctl restart tallygate

mailed() { grep -rq "$1" "$mailbox"; }
tallygate notifications create --user operator --owner acme --email kim@acme.org
eventually mailed secret=
curl -fso /dev/null -d "$(grep -rhom1 'secret=[^[:space:]]*' "$mailbox")" http://localhost:8090/notifications/confirm

served_serial() {
	$machine openssl s_client -connect get.acme.org:443 -CAfile "$HOME/issuer.pem" -verify_return_error </dev/null 2>/dev/null |
		openssl x509 -noout -serial 2>/dev/null
}
eventually served_serial

# Another owner has a download, so that the guide's figures stay as they are.
tallygate create organization name=beta
tallygate create package beta type=file name=skates 'incoming_path=/skates/{version}/{file}' \
	'outgoing_url=https://github.com/acme/rocket/releases/download/v{version}/{file}'
curl -fso /dev/null -H 'Host: beta.gateway.get.acme.org' http://localhost/skates/1.2/rocket-linux-amd64.tar.gz
has() { [ "$(tallygate sql --format csv "SELECT count(*) FROM $2 WHERE package = 'rocket'" | tail -1)" = $1 ]; }

exported() { grep -qs binary-download "$HOME"/{us1,ap1}/data/exported/{,_recent/}owner=beta/*/events.csv; }
renewed() { local serial; serial=$(served_serial) && [ $serial != $1 ]; }
while_eu1_is_down() {
	point_domain_to us1
	[ -s data/geo/country.mmdb ]
	eventually exported

	eventually has 1 downloads
	tallygate withdraw acme/rocket 1.2 --reason the-fins-fall-off --yes
	eventually mailed the-fins-fall-off

	before=$(served_serial)
	eventually tallygate certificate renew get.acme.org
	eventually renewed $before
}
`

// joinMistakes runs the script of add-node after each mistake that a reader may make.
const joinMistakes = `
fails() { # with a message
	if output=$(sh ${script:-join.sh} 2>&1); then echo "the script succeeded: $output"; return 1; fi
	echo "$output"
	[[ $output != *'has joined'* ]]
	shows "$1"
}
refuses() { local before=$(cksum etc/*; ls data); fails "$1"; [ "$(cksum etc/*; ls data)" = "$before" ]; }
joins() { output=$(sh join.sh 2>&1) || :; echo "$output"; shows 'us1 has joined'; }
unset TALLYGATE_GATEWAY_TLS_{CERT,KEY} # only root can read them

# The first node isn't prepared.
output=$(script_for us1 203.0.113.9 2>&1)
shows 'region: REGION'; shows 'advertise: ADDRESS'; shows 'join: ["203.0.113.9"]'
[ $(stat -c %a ../us1/join.sh) = 600 ]
server us1; refuses 'behind NAT'

server eu1
echo secret >/mnt/token
printf '%s\n' 'name: eu1' 'region: eu' 'advertise: x' 'github-token-file: /mnt/token' 'public-counts: false' >>etc/config.yaml
systemctl restart tallygate
script_for us1
[ $(curl -so /dev/null -w '%{http_code}' -H "Authorization: Bearer $(tallygate token create all)" localhost:8090/v1/join/node) = 404 ]
script=../us1/join.sh refuses 'already the member eu1'

# The new node was started too early. The message has the remedy.
server us1
systemctl start tallygate
refuses 'data of another cluster'
eval "$(sed -n 's/^  sudo //p' <<<"$output")"
[ -s data/.before-join-*/cluster.key ]

# A file is missing, unreadable or hidden.
rm /mnt/token; refuses '/mnt/token (github-token-file) is missing'
(umask 077; echo secret >/mnt/token)
sed -i 's/^tallygate:x:0:0/tallygate:x:999:999/' /etc/passwd; refuses 'permission denied'; shows /mnt/token
chown tallygate /mnt/token
echo 'github-token-file: /root/token' >>etc/config.yaml; refuses 'systemd hides'
sed -i '$d' etc/config.yaml

# Other settings are in the way.
echo TALLYGATE_REGION=moon >/etc/default/tallygate; refuses 'overrides region'
rm /etc/default/tallygate
echo 'retension: 30d' >>etc/config.yaml; refuses 'unknown key'
sed -i '$d' etc/config.yaml
printf '%s\n' 'region: moon' 'check-files: false' 'dns-listen: 192.0.2.1:53' >>etc/config.yaml
fails 'cannot assign requested address'; shows 'Replacing the settings region, check-files'
sed -i '/^dns-listen/d' etc/config.yaml

# The new server's firewall is closed.
$machine iptables -A INPUT -i eth0 -p tcp --dport 7947 -j REJECT; fails 'no member has reached this node'
shows 'print a new script'
$machine iptables -F INPUT
joins
[ -e enabled ]
[ "$(stat -c %a:%u:%g etc/cluster.key etc/config.yaml | xargs)" = '600:999:999 640:0:999' ]

# A second run changes nothing, not even a setting that is newer than the script.
echo 'domain-grace: 96h' >>etc/config.yaml
before=$(cksum node.pid etc/*); joins; [ "$(cksum node.pid etc/*)" = "$before" ]

# The members become unreachable after the script has checked their ports. Later, only the port for events is closed.
script_for ap1; server ap1
sed -i '/^ports:/d' join.sh
$machine iptables -A OUTPUT -o eth0 -p tcp -j REJECT
$machine iptables -A INPUT -i eth0 -p tcp --dport 7948 -j REJECT
sh join.sh >said 2>&1 & joining=$!
eventually grep -s 'Waiting:.*refused' said
$machine iptables -F OUTPUT
wait $joining && false
output=$(<said); shows "the join is incomplete: the member"; shows "doesn't fetch this node's events"
$machine iptables -F INPUT
`

const joinOverIPv6 = `
ip -n eu1 addr add 2001:db8::1/64 dev eth0 nodad
ip -n us1 addr add 2001:db8::2/64 dev eth0 nodad
run run --config etc/config.yaml --name eu1 --advertise 2001:db8::1 --gossip-listen :8946 --cluster-listen :8947 --nats-listen :8948
output=$(script_for us1 2001:db8::2 2>&1)
shows 'eu1 (2001:db8::1): TCP 8946, 8947, 8948; UDP 8946'

server us1
echo 'cluster-listen: ":9947"' >>etc/config.yaml
output=$(sh <join.sh)
shows 'has reached it at [2001:db8::2]:9947'

ip -n eu1 addr del 2001:db8::1/64 dev eth0
ip -n us1 addr del 2001:db8::2/64 dev eth0
`

# Settings of this node. Keys are the flags of `tallygate run` without dashes, see tallygate(1).
# Unknown keys are an error.
data-dir: /var/lib/tallygate
gateway-listen: ":80"
admin-listen: 127.0.0.1:8090

# `tallygate setup` sets the domain and HTTPS for all nodes. The settings for them below take precedence.
# base-domain: gw.example.org
# region: eu

# HTTPS with certificates from Let's Encrypt. By setting this, you agree to its terms.
# gateway-tls-listen: ":443"
# acme-directory: [letsencrypt]
# acme-email: ops@example.org

# To join a cluster, set the address of a member and copy its cluster.key:
# join: [eu1.example.org]
# cluster-key-file: /etc/tallygate/cluster.key

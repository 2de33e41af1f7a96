image: {repository: "", tag: "", pullPolicy: IfNotPresent} # empty: as in image.env
imagePullSecrets: [] # such as [{name: registry}]

# Start with one node. Then store its key in a secret and set both clusterKeySecret and replicas.
# NOTES.txt has the commands.
replicas: 1
clusterKeySecret: "" # secret with the field cluster.key

# Parallel or OrderedReady. Empty: an installed release keeps its policy, and a new one gets Parallel.
# `helm template` and Argo CD can't see what is installed. With them, set the policy that the stateful set has.
podManagementPolicy: ""

region: local
# Flags of `tallygate run`, written as in its settings file. For example:
#   trusted-proxies: [10.0.0.0/8, cloudflare]
#   gateway-tls-listen: ":8443" # adds port 443 to the service
settings: {}
settingsSecret: "" # environment variables, such as TALLYGATE_ADMIN_TOKEN
mountedSecrets: [] # names of secrets; each field becomes the file /secrets/NAME/FIELD
serviceAccountName: "" # an existing service account, such as one with a role for a bucket

service: {type: LoadBalancer, annotations: {}}
storage: {size: 20Gi, className: ""} # docs/reference/kubernetes.md says how to grow a volume
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 2Gi}
nodeSelector: {}
tolerations: []

# Lets Prometheus scrape the admin listener, which then accepts unencrypted connections from the pod
# network. Needs the Prometheus operator.
serviceMonitor: false

# KUBERNETES.md in the manual explains these. No secret belongs here: see `secrets`.

# node, observer, standby or signer.
form: node
# Of the StatefulSet; the release's name when empty. Another name has another volume.
name: ""
# The pods keep their volumes and run nothing, for commands that need a stopped node.
maintenance: false

# [IPv6], or both with the cluster's first family first. When empty: IPv4, or what config.p2p listens on.
ipFamilies: []
# How the scheduler keeps an operator single. kubernetes.io/hostname is for clusters that allow no other key, and guards a group less.
antiAffinityTopology: kubernetes.io/os
# Leave user and groups to the cluster, as OpenShift demands. Choose before the first start: the volume's files keep their owner.
assignedUser: false

image:
  # Where you pushed the image that scripts/package makes, with a tag or a digest.
  repository: ""
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The sections of capstan.example.toml. The chart sets the paths of data and keys. A signer reads `network` and `log` only.
config: {}
#   network: { name: hoodi }
#   execution: { urls: ["http://geth:8545"] }
#   beacon: { urls: ["http://lighthouse:5052"] }

# Further files beside capstan.toml, by name, such as a network file.
files: {}

# Names of Secrets that you have made in the release's namespace.
secrets:
  # operator.json and operator.pass.
  operatorKey: ""
  # ca.crt, tls.crt and tls.key: the signer's own, or a node's for its signer.
  signerTls: ""
  # ca.crt, tls.crt and tls.key, for the etcd of a standby group.
  etcdTls: ""
  # tls.crt and tls.key, for key ceremonies.
  dkgTls: ""
  # tls.crt and tls.key: the API speaks HTTPS.
  apiTls: ""
  # token: the API and the metrics demand it, and the PodMonitor sends it.
  apiToken: ""
  # Settings as variables, such as CAPSTAN__EXECUTION__URLS with an access key. They win over `config`.
  settings: ""
  # Any files; they appear in /run/secrets/capstan. For subscribers and the headers of traces.
  files: ""

p2p:
  # How peers reach the TCP and the UDP port: NodePort, LoadBalancer, hostPort, hostNetwork or none.
  expose: NodePort
  # The cluster's --service-node-port-range.
  nodePortRange: [30000, 32767]
  # Of the Service. A load balancer belongs to one pod, and $(POD_NAME) stands for it.
  annotations: {}
  loadBalancerClass: ""
  # One for each pod, in their order.
  loadBalancerIPs: []

api:
  # Who may use the API, as `from` of a NetworkPolicy. When empty, it listens inside the pod alone.
  from: []

standby:
  # Each needs a machine of its own.
  pods: 2

signer:
  # The nodes, as `from` of a NetworkPolicy.
  from: []
  refuseExits: false
  # Unaudited; see PERFORMANCE.md.
  fastArithmetic: false

drain:
  # A stop waits for so many slots without a proposal, but no longer than the timeout. Pods are given 40 s more than that.
  slots: 4
  timeoutSeconds: 120

# Kubernetes allows no change of these after the installation.
storage:
  size: 10Gi
  # The cluster's default when empty, none when "-". It must be a block device or a local disk, not NFS.
  className: ""
  # Or ReadWriteOncePod, if the driver has it.
  accessMode: ReadWriteOnce

monitoring:
  # These two need the Prometheus Operator. The rules cover every Capstan that a Prometheus scrapes: turn them on in one release.
  podMonitor: false
  rules: false
  # Where you serve the manual, for the alerts' links; file:///usr/share/doc/capstan when empty.
  manualUrl: ""
  # Those that your Prometheus selects monitors and rules by.
  labels: {}
  # A ConfigMap for Grafana's sidecar; also in one release.
  dashboards: false

# No limit of the processor: a throttled node is late.
resources:
  requests: { cpu: "1", memory: 1Gi }
  limits: { memory: 3Gi }

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  # Otherwise each start makes all files of the volume readable for the group.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }

# As in a pod.
env: []
podLabels: {}
podAnnotations: {}
priorityClassName: ""
serviceAccountName: ""
dnsConfig: {}
hostAliases: []
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
# The chart adds its own terms.
affinity: {}

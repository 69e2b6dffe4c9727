# docs/operations/kubernetes.md explains how to install, update and resize a cluster.

# Change it with `helm upgrade`, and not with `kubectl scale`: only the chart moves the data off the pods that go.
replicas: 3

image:
  # Required. Build the image from packaging/Containerfile.
  repository: ""
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Such as [{name: registry}].
  pullSecrets: []

# A secret with ca.crt, tls.crt and tls.key. The default is RELEASE-tls.
tlsSecret: ""
# A secret with the username and password of the first user. The default is RELEASE-admin.
adminSecret: ""

storage:
  size: 100Gi
  # The default is the cluster's default class.
  className: ""

# A node runs a shard for each core that it may use, and sizes its caches by the memory limit.
resources:
  requests: {cpu: 2, memory: 4Gi}
  limits: {cpu: 2, memory: 4Gi}

# Settings of `cairn serve`, by name. They win over those that `cairn settings set` stores.
settings:
  # Polling would use up a CPU limit.
  idle-poll: 0s

# The cluster's schedule of backups, as for `cairn backup schedule set`. Without `to`, the chart leaves the schedule alone.
backup:
  # s3://BUCKET/PREFIX, or a directory that extraVolumeMounts gives to all pods.
  to: ""
  every: 6h
  # Empty keeps all backups.
  retain: 14d
  archive: true
  verifyEvery: 24h
  s3Endpoint: ""
  # The default is the region in Amazon's endpoint.
  s3Region: ""
  # A secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Without it, the pods use their own role.
  s3Secret: ""
  # A secret whose `key` encrypts the backups. Keep a copy outside Kubernetes.
  keySecret: ""

# The labels of a pod's Kubernetes node that give its --zone and --region. Reading them takes a ClusterRole.
# If both are empty, the chart creates nothing outside its namespace.
zoneLabel: topology.kubernetes.io/zone
regionLabel: ""

# Two pods on one Kubernetes node fail together. Set it to false only for a trial.
onePodPerNode: true

service:
  type: ClusterIP
  annotations: {}

# For clients outside Kubernetes. A domain adds a load balancer for RELEASE.DOMAIN, and one for each pod's RELEASE-N.DOMAIN.
external:
  domain: ""
  # The addresses that may connect, such as [203.0.113.0/24]. Empty admits all.
  sourceRanges: []
  annotations: {}

# After a new image, the cluster keeps its version until `cairn upgrade finish`. Until then you can go back to the old image.
holdUpgrade: true

# The init job runs at `helm install`. This runs it at an upgrade too, to finish an installation that failed.
initAgain: false
# Before an upgrade or a rollback, a hook decommissions the pods beyond `replicas`.
shrinkHook: true

clusterDomain: cluster.local
# It must exceed the setting stop-grace by 25 seconds.
terminationGracePeriodSeconds: 60
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
podAnnotations: {}
# For all pods, also those of jobs. The chart's own labels can't be replaced.
podLabels: {}
serviceAccount:
  # Such as eks.amazonaws.com/role-arn, which gives the pods a role for backups.
  annotations: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
# For files that settings name, such as encryption-key-file.
extraVolumes: []
extraVolumeMounts: []

{{- $external := .Values.external | default dict }}
{{- if $external.domain }}
{{- $hostKey := "external-dns.alpha.kubernetes.io/hostname" }}
# For clients outside Kubernetes: the nodes that are ready. A node tells these clients by its port 7100.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-external
  labels: {{- include "cairn.labels" . | nindent 4 }}
  annotations: {{ merge (dict $hostKey (printf "%s.%s" .Release.Name $external.domain)) ($external.annotations | default dict) | toJson }}
spec:
  type: LoadBalancer
  loadBalancerSourceRanges: {{ $external.sourceRanges | default list | toJson }}
  selector: {{- include "cairn.nodeLabels" . | nindent 4 }}
  ports:
    - {name: cairn, port: 7000, targetPort: external}
{{- range $index := until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" $.Release.Name $index }}
---
# One pod, for the clients that discover nodes.
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}
  labels: {{- include "cairn.labels" $ | nindent 4 }}
  annotations: {{ merge (dict $hostKey (printf "%s.%s" $pod $external.domain)) ($external.annotations | default dict) | toJson }}
spec:
  type: LoadBalancer
  loadBalancerSourceRanges: {{ $external.sourceRanges | default list | toJson }}
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - {name: cairn, port: 7000, targetPort: external}
{{- end }}
{{- end }}

# The names by which nodes find each other, which they must do before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{- include "cairn.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "cairn.nodeLabels" . | nindent 4 }}
  ports:
    - {name: cairn, port: 7000}
---
# For clients: the nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "cairn.nodeLabels" . | nindent 4 }}
  ports:
    - {name: cairn, port: 7000}

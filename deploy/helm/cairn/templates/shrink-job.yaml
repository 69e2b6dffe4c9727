{{/* It takes a list: the root context, and the hook's place in the order. */}}
{{- define "cairn.shrinkMetadata" -}}
name: {{ (first .).Release.Name }}-shrink
labels: {{- include "cairn.labels" (first .) | nindent 2 }}
annotations:
  helm.sh/hook: pre-upgrade,pre-rollback
  helm.sh/hook-weight: {{ last . | quote }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

{{- if .Values.shrinkHook }}
# Argo CD runs this hook before the first installation too. So it brings its own account, and needs nothing else of the release.
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "cairn.shrinkMetadata" (list . -1) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "cairn.shrinkMetadata" (list . -1) | nindent 2 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote .Release.Name }}], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "cairn.shrinkMetadata" (list . -1) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .Release.Name }}-shrink}
subjects:
  - {kind: ServiceAccount, name: {{ .Release.Name }}-shrink, namespace: {{ quote .Release.Namespace }}}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "cairn.shrinkMetadata" (list . 0) | nindent 2 }}
spec:
  backoffLimit: 1
  template:
    metadata:
      labels: {{- include "cairn.labels" . | nindent 8 }}
        {{- include "cairn.podLabels" . }}
    spec:
      serviceAccountName: {{ .Release.Name }}-shrink
      {{- include "cairn.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: shrink
          {{- include "cairn.script" (list . "api" "shrink") | nindent 10 }}
          env:
            - {name: CAIRN_ADDRESS, value: {{ include "cairn.joinList" . | quote }}}
            - {name: CAIRN_TLS, value: /run/tls}
            - {name: NAME, value: {{ quote .Release.Name }}}
            - {name: NAMESPACE, value: {{ quote .Release.Namespace }}}
            - {name: DOMAIN, value: {{ include "cairn.domain" . }}}
            - {name: REPLICAS, value: {{ quote .Values.replicas }}}
          volumeMounts:
            - {name: tls, mountPath: /run/tls, readOnly: true}
            - {name: api, mountPath: /run/api, readOnly: true}
      volumes:
        {{- include "cairn.tlsVolume" . | nindent 8 }}
            # The secret may be made by the same sync.
            optional: true
        {{- include "cairn.apiVolume" . | nindent 8 }}
{{- end }}

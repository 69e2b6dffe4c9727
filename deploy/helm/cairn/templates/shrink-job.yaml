{{- if .Values.shrinkHook }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-shrink
  labels: {{- include "cairn.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 1
  template:
    metadata:
      labels: {{- include "cairn.labels" . | nindent 8 }}
    spec:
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
        {{- include "cairn.apiVolume" . | nindent 8 }}
{{- end }}

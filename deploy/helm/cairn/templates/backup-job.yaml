{{- $backup := .Values.backup | default dict }}
{{- if $backup.to }}
# It fails until the cluster is founded and the pods allow the place, and is then repeated. The same schedule again changes nothing.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-backup-schedule
  labels: {{- include "cairn.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 20
  template:
    metadata:
      labels: {{- include "cairn.labels" . | nindent 8 }}
        {{- include "cairn.podLabels" . }}
    spec:
      {{- include "cairn.pod" . | nindent 6 }}
      restartPolicy: OnFailure
      containers:
        - name: backup-schedule
          {{- include "cairn.container" . | nindent 10 }}
          resources:
            requests: {cpu: 500m, memory: 512Mi}
            limits: {cpu: 500m, memory: 512Mi}
          args:
            - backup
            - schedule
            - set
            - {{ printf "--to=%s" $backup.to | quote }}
            - --every={{ required "set backup.every" $backup.every }}
            {{- with $backup.verifyEvery }}
            - --verify-every={{ . }}
            {{- end }}
            {{- with $backup.retain }}
            - --retain={{ . }}
            {{- end }}
            {{- if $backup.archive }}
            - --archive
            {{- end }}
            {{- with $backup.s3Endpoint }}
            - {{ printf "--s3-endpoint=%s" . | quote }}
            {{- end }}
            {{- if $backup.keySecret }}
            - --key-file=/run/backup/key
            {{- end }}
          env:
            - {name: CAIRN_ADDRESS, value: {{ include "cairn.joinList" . | quote }}}
            - {name: CAIRN_TLS, value: /run/tls}
            {{- with $backup.s3Region }}
            - {name: AWS_REGION, value: {{ quote . }}}
            {{- end }}
          volumeMounts:
            - {name: tls, mountPath: /run/tls, readOnly: true}
      volumes:
        {{- include "cairn.tlsVolume" . | nindent 8 }}
{{- end }}

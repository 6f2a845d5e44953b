{{- /* Renders nothing. Rejects what values.schema.json cannot express or explain. */}}
{{- $name := include "authrai.name" . }}
{{- $problems := list }}

{{- if not .Values.publicUrl }}
{{- $problems = append $problems "Set publicUrl to the URL that clients will use, such as https://auth.example.com." }}
{{- else if not (regexMatch `^(https://|http://(localhost|127\.0\.0\.1)(:|/|$))` .Values.publicUrl) }}
{{- $problems = append $problems "publicUrl would expose keys and tokens in transit. Use https://." }}
{{- end }}
{{- if not .Values.image.repository }}
{{- $problems = append $problems "Set image.repository to where you pushed the image: see docs/kubernetes.md." }}
{{- end }}
{{- if eq .Values.image.tag "latest" }}
{{- $problems = append $problems "With image.tag=latest, any restart can change a node's version. Name a version." }}
{{- end }}
{{- if gt (len $name) 34 }}
{{- $problems = append $problems (printf "The name %s is over 34 characters. Use a shorter release name." $name) }}
{{- end }}
{{- if gt (add .Values.voters.firstId .Values.voters.replicas .Values.voters.pending) 101 }}
{{- $problems = append $problems "Ids above 100 belong to learners. Lower voters.firstId or voters.replicas." }}
{{- end }}
{{- if and (or .Values.backup.enabled .Values.restore.file) (not .Values.backup.claim) }}
{{- $problems = append $problems "Set backup.claim to the PersistentVolumeClaim that holds the backups." }}
{{- end }}
{{- if not (and .Values.networkPolicy.enabled .Values.networkPolicy.clients) }}
{{- range regexFindAll `[[:xdigit:].:]+/\d+` (toJson (.Values.config.server | default dict).trusted_proxies) -1 }}
{{- if lt (atoi (base .)) (contains ":" . | ternary 122 26) }}
{{- $cause := printf "config.server.trusted_proxies lets every pod in %s forge client addresses." . }}
{{- $problems = append $problems (print $cause " Use ranges of up to 64 addresses, or set networkPolicy.clients.") }}
{{- end }}
{{- end }}
{{- end }}
{{- with .Values.gateway }}
{{- if and .ingress.enabled (not (and .enabled .ingress.host)) }}
{{- $problems = append $problems "gateway.ingress needs gateway.enabled=true and gateway.ingress.host." }}
{{- end }}
{{- end }}

{{- /* The remaining checks read the cluster. Without a connection, as in `helm template`, lookups find nothing. */}}
{{- $isConnected := not (empty (lookup "v1" "ConfigMap" .Release.Namespace "kube-root-ca.crt")) }}

{{- range $role := list "voter" "learner" }}
{{- $key := print $role "s" }}
{{- $values := get $.Values $key }}

{{- $secretName := print $name "-" $key }}
{{- $secret := lookup "v1" "Secret" $.Release.Namespace $secretName }}
{{- $files := keys ($secret.data | default dict) | sortAlpha }}
{{- $forbidden := eq $role "voter" | ternary `^(ca|operator)\.key$` `^(ca|operator|secrets|node-(\d\d?|100))\.key$` }}
{{- range $files }}
{{- if regexMatch $forbidden . }}
{{- $cause := printf "The %s must not have %s." $key . }}
{{- $problems = append $problems (printf "%s Remove it from the Secret %s." $cause $secretName) }}
{{- end }}
{{- end }}
{{- if and $values.replicas (or $secret $isConnected) }}
{{- $needed := eq $role "voter" | ternary (list "ca.pem" "secrets.key" "operator.hash") (list "ca.pem") }}
{{- range include "authrai.ids" $.Values.voters | splitList " " }}
{{- $needed = append $needed (printf "node-%s.pem" .) }}
{{- end }}
{{- range include "authrai.ids" $values | splitList " " }}
{{- $needed = concat $needed (list (printf "node-%s.pem" .) (printf "node-%s.key" .)) }}
{{- end }}
{{- range $files }}{{ $needed = without $needed . }}{{ end }}
{{- with uniq $needed }}
{{- $fix := "Create them with `authrai cluster certs` (for learners, with --learner-ids), and add them: see docs/kubernetes.md." }}
{{- $problems = append $problems (printf "The Secret %s lacks %s. %s" $secretName (join ", " .) $fix) }}
{{- end }}
{{- end }}

{{- $live := lookup "apps/v1" "StatefulSet" $.Release.Namespace (include "authrai.nameOf" (list $ $role)) }}
{{- if $live }}
{{- /* Each range of ids includes its start, and excludes its end. */}}
{{- $start := int $values.firstId }}
{{- $end := add $start $values.replicas }}
{{- $liveStart := int $live.spec.ordinals.start }}
{{- $liveEnd := add $liveStart $live.spec.replicas }}
{{- $added := sub $end $liveEnd }}
{{- if $.Values.restore.file }}
{{- $problems = append $problems (printf "restore.file would stop the %s. Restore into a new release." $key) }}
{{- else if lt $start $liveStart }}
{{- $problems = append $problems (printf "Removed ids are never reused. Set %s.firstId=%d." $key $liveStart) }}
{{- else if lt $end $liveEnd }}
{{- $cause := printf "Removed ids are never reused, so scale the %s down from the lowest id." $key }}
{{- $kept := sub $liveEnd $values.replicas }}
{{- $fix := printf "Run `authrai cluster remove` for each id below %d, then set %s.firstId=%d." $kept $key $kept }}
{{- $problems = append $problems (print $cause " " $fix) }}
{{- else if and (eq $role "voter") (gt $added 0) }}
{{- $listed := get $live.metadata.annotations "authrai/listed-ids" | splitList " " }}
{{- $isRolledOut := eq $live.status.currentRevision $live.status.updateRevision }}
{{- if gt $start $liveStart }}
{{- $problems = append $problems "Adding and removing voters at once can lose the quorum. Add them first." }}
{{- else if not (and (has (sub $end 1 | toString) $listed) $isRolledOut) }}
{{- /* Kubernetes restarts old pods only once the new ones are ready, which takes a leader that knows them. */}}
{{- $fix := printf "First upgrade with voters.pending=%d, and wait for the rollout." $added }}
{{- $problems = append $problems (print "The running voters would not admit the new ones. " $fix) }}
{{- end }}
{{- end }}
{{- $claim := (first $live.spec.volumeClaimTemplates).spec }}
{{- $storage := dict "size" $claim.resources.requests.storage "className" (get $claim "storageClassName") }}
{{- if not (deepEqual $storage $values.storage) }}
{{- $fix := "See \"Grow the volumes\" in docs/kubernetes.md." }}
{{- $problems = append $problems (printf "Kubernetes cannot change %s.storage in place. %s" $key $fix) }}
{{- end }}
{{- else if and $secret $values.pending }}
{{- $problems = append $problems "A new cluster would wait forever for its pending voters. Set voters.pending=0." }}
{{- end }}
{{- end }}

{{- with $problems }}{{ fail (print "\n" (join "\n" .)) }}{{ end }}

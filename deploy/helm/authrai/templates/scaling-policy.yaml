{{- if and .Values.enabled .Values.scalingPolicy.create }}
{{- $voters := include "authrai.name" . }}
{{- $namespace := include "authrai.namespace" . }}
{{- $name := printf "%s.%s.scaling" $voters $namespace }}
{{- $metadata := omit (include "authrai.metadata" (list . $name "scaling-policy") | fromYaml) "namespace" -}}
# Whether scaling is safe depends on what runs now. Only the API server knows that under every deployment tool.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {{- toYaml $metadata | nindent 2 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    # These two repeat the defaults, so that GitOps tools report no difference.
    matchPolicy: Equivalent
    objectSelector: {}
    namespaceSelector:
      matchLabels: { kubernetes.io/metadata.name: {{ quote $namespace }} }
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, statefulsets/scale]
        resourceNames: [{{ quote $voters }}, {{ $voters }}-learner]
        scope: Namespaced
  variables:
    - { name: isScale, expression: "request.kind.kind == 'Scale'" }
    - { name: isVoters, expression: "request.name == '{{ $voters }}'" }
    - { name: old, expression: oldObject.metadata.annotations }
    - { name: new, expression: object.metadata.annotations }
    - { name: isRunning, expression: "!variables.isScale && variables.old['authrai/restoring'] == 'false'" }
    - { name: checksVoters, expression: variables.isRunning && variables.isVoters }
    - { name: checksLearners, expression: variables.isRunning }
    # Each range of ids includes its start, and excludes its end.
    {{- range $role := list "voters" "learners" }}
    {{- range $age := list "old" "new" }}
    {{- $start := printf "int(variables.%s['authrai/%s-first-id'])" $age $role }}
    {{- $size := printf "int(variables.%s['authrai/%s-replicas'])" $age $role }}
    - name: {{ $age }}{{ title $role }}
      expression: "{'start': {{ $start }}, 'size': {{ $size }}, 'end': {{ $start }} + {{ $size }}}"
    {{- end }}
    {{- end }}
    - { name: declared, expression: "variables.isVoters ? variables.newVoters : variables.newLearners" }
    - name: addedVoters
      expression: "variables.checksVoters ? variables.newVoters.end - variables.oldVoters.end : 0"
  validations:
    - expression: "!variables.isRunning || variables.new['authrai/restoring'] == 'false'"
      message: restore.file would stop the running nodes. Restore into a new release.
    - expression: >-
        !variables.isScale &&
        object.spec.ordinals.start == variables.declared.start &&
        object.spec.replicas == (variables.new['authrai/restoring'] == 'true' ? 0 : variables.declared.size)
      message: Scaling the StatefulSet directly can lose the quorum. Change the chart's values instead.
    {{- range $role := list "voters" "learners" }}
    {{- $old := print "variables.old" (title $role) }}
    {{- $new := print "variables.new" (title $role) }}
    {{- $lowestKept := printf "string(%s.end - %s.size)" $old $new }}
    - expression: "!variables.checks{{ title $role }} || {{ $new }}.start >= {{ $old }}.start"
      messageExpression: "'Removed ids are never reused. Set {{ $role }}.firstId=' + string({{ $old }}.start) + '.'"
    - expression: "!variables.checks{{ title $role }} || {{ $new }}.end >= {{ $old }}.end"
      messageExpression: >-
        'Removed ids are never reused, so scale the {{ $role }} down from the lowest id. ' +
        'Run `authrai cluster remove` for each id below ' + {{ $lowestKept }} +
        ', then set {{ $role }}.firstId=' + {{ $lowestKept }} + '.'
    {{- end }}
    - expression: variables.addedVoters <= 0 || variables.newVoters.start == variables.oldVoters.start
      message: Adding and removing voters at once can lose the quorum. Add them first.
    # The API server cannot know whether the operator ran `authrai cluster remove`.
    - expression: "!variables.checksVoters || 2 * variables.newVoters.size > variables.oldVoters.size"
      message: Stopping a majority of the voters can lose the quorum. Remove two at a time, and keep at least three.
    # Kubernetes restarts old pods only once the new ones are ready, which takes a leader that knows them.
    - expression: >-
        variables.addedVoters <= 0 ||
        variables.addedVoters <= int(variables.old['authrai/voters-pending']) &&
        oldObject.status.?observedGeneration.orValue(0) == oldObject.metadata.generation &&
        oldObject.status.currentRevision == oldObject.status.updateRevision
      messageExpression: >-
        'The running voters would not admit the new ones. First upgrade with voters.pending=' +
        string(variables.addedVoters) + ', and wait for the rollout.'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {{- toYaml $metadata | nindent 2 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}

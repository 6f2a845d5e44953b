# The condition of `RULES` in benches/measure/calls.py. Cerbos keeps no state, so it has no approvals or budgets.
apiVersion: api.cerbos.dev/v1
resourcePolicy:
  resource: payments
  version: default
  rules:
    - actions: [refund]
      roles: [agent]
      effect: EFFECT_ALLOW
      condition:
        match:
          expr: request.resource.attr.cents <= 10000

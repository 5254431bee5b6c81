apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: holdfastclusters.holdfast.dev
spec:
  group: holdfast.dev
  scope: Namespaced
  names:
    kind: HoldfastCluster
    singular: holdfastcluster
    plural: holdfastclusters
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
        scale:
          specReplicasPath: .spec.replicas
          statusReplicasPath: .status.replicas
          labelSelectorPath: .status.selector
      additionalPrinterColumns:
        - {name: Target, type: integer, jsonPath: .spec.replicas}
        - {name: Pods, type: integer, jsonPath: .status.replicas}
        - {name: Status, type: string, jsonPath: '.status.conditions[0].reason'}
        - {name: Message, type: string, jsonPath: '.status.conditions[0].message'}
      schema:
        openAPIV3Schema:
          description: The requested size of the Holdfast cluster in the StatefulSet of the same name.
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [initialReplicas]
              properties:
                replicas:
                  description: The number of nodes. If it is missing, the scaler sets it to the current number.
                  type: integer
                  format: int32
                  minimum: 1
                  maximum: 255
                  x-kubernetes-validations:
                    - rule: self >= 3 || self >= oldSelf
                      message: a cluster cannot shrink below three nodes
                initialReplicas:
                  description: The number of nodes that form a new cluster.
                  type: integer
                  format: int32
                  minimum: 1
                  maximum: 255
            status:
              type: object
              properties:
                replicas:
                  description: The current size of the StatefulSet.
                  type: integer
                  format: int32
                selector:
                  description: The label selector of the nodes' pods.
                  type: string
                observedGeneration: {type: integer, format: int64}
                conditions:
                  description: Ready is true if the cluster has the requested size and no replica is moving.
                  type: array
                  maxItems: 1
                  items:
                    type: object
                    required: [type, status]
                    properties:
                      type: {type: string}
                      status: {type: string}
                      reason: {type: string}
                      message: {type: string}
                      lastTransitionTime: {type: string, format: date-time}
                      observedGeneration: {type: integer, format: int64}

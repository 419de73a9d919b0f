apiVersion: v2
name: capstan
description: An SSV operator node, an observer, a standby group or a remote signer
type: application
version: 0.1.0
kubeVersion: ">=1.28.0-0"

apiVersion: v2
name: capstan
description: An SSV operator node, an observer, a standby group or a remote signer
type: application
version: 1.0.0-rc.2
appVersion: 1.0.0-rc.2
kubeVersion: ">=1.28.0-0"

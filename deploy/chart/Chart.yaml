apiVersion: v2
name: capstan
description: An SSV operator node, an observer, a standby group or a remote signer
type: application
version: 1.0.0-rc.4
appVersion: 1.0.0-rc.4
kubeVersion: ">=1.28.0-0"

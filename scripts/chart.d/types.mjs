// Kubernetes' objects and the image, as far as they are read here.

/** @typedef {{ root: string, WorkingDir: string, Env: string[], Entrypoint: string[] }} Image */
/** @typedef {{ name: string, items?: { key: string, path: string }[] }} Reference */
/** @typedef {{ configMap?: Reference, secret?: Reference }} Source */
/** @typedef {{ httpGet?: { path: string, port: string }, tcpSocket?: { port: string }, timeoutSeconds: number }} Probe */

/**
 * @typedef {object} ContainerSpec
 * @property {string[]} args
 * @property {boolean} [stdin]
 * @property {{ secretRef: Reference }[]} [envFrom]
 * @property {{ name: string, value?: string, valueFrom?: { fieldRef: { fieldPath: string } } }[]} env
 * @property {{ name: string, containerPort: number }[]} ports
 * @property {Probe} [startupProbe]
 * @property {Probe} [livenessProbe]
 * @property {Probe} [readinessProbe]
 * @property {{ preStop: { exec: { command: string[] } } }} [lifecycle]
 * @property {{ readOnlyRootFilesystem?: boolean }} securityContext
 * @property {{ name: string, mountPath: string, readOnly?: boolean }[]} volumeMounts
 */

/**
 * @typedef {object} PodSpec
 * @property {string} [nodeName]
 * @property {number} terminationGracePeriodSeconds
 * @property {{ runAsUser: number, runAsGroup: number, fsGroup?: number, fsGroupChangePolicy?: string }} securityContext
 * @property {ContainerSpec[]} containers
 * @property {{ name: string, projected?: { defaultMode: number, sources: Source[] }, persistentVolumeClaim?: { claimName: string } }[]} volumes
 */

/**
 * @typedef {object} Pod
 * @property {{ name: string, namespace: string, uid: string, labels: Record<string, string>, deletionTimestamp?: string }} metadata
 * @property {PodSpec} spec
 * @property {{ conditions?: { type: string, message?: string }[] }} status
 */

/**
 * What a part works with. `program` is the image's, outside of it.
 * @typedef {object} World
 * @property {import("./helm.mjs").Helm} helm
 * @property {import("./cluster.mjs").Cluster} cluster
 * @property {import("./machines.mjs").Machines} machines
 * @property {import("../devnet.d/lib/report.mjs").Report} report
 * @property {string} program
 */
export {};

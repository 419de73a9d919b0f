// Helm on the chart, with the values that the handbook prints.
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { outputOf } from "../devnet.d/lib/command.mjs";
import { repository } from "../devnet.d/lib/layout.mjs";

export const CHART = path.join(repository, "deploy/chart");

/**
 * Values, each over the one before: the name of a block of the page, or an object.
 * @typedef {(string | object)[]} Values
 */

/** @satisfies {Record<string, Values>} */
export const FORMS = {
  node: ["node.yaml"],
  observer: ["node.yaml", "observer.yaml"],
  standby: ["node.yaml", "standby.yaml"],
  signer: ["signer.yaml"],
  remote: ["node.yaml", "remote.yaml"],
};

export class Helm {
  #written = 0;

  /** @param {string} folder */
  constructor(folder) {
    this.folder = folder;
    /** Never the user's own cluster, releases or plugins. */
    this.env = { KUBECONFIG: this.path("kubeconfig"), HOME: folder, HELM_KUBEAPISERVER: "", HELM_KUBECONTEXT: "", HELM_DRIVER: "secret" };
    const page = readFileSync(path.join(repository, "deploy/manual/KUBERNETES.md"), "utf8");
    for (const [, name, text] of page.matchAll(/^```yaml\n# (\S+)\n(.*?)^```/gms)) writeFileSync(this.path(name), text);
  }

  /** @param {...string} parts */
  path(...parts) {
    return path.join(this.folder, ...parts);
  }

  /**
   * A new file with this text, or this value as JSON.
   * @param {string | object} content
   */
  write(content) {
    const file = this.path(`${(this.#written += 1)}.yaml`);
    writeFileSync(file, typeof content === "string" ? content : JSON.stringify(content));
    return file;
  }

  /**
   * @param {string[]} args
   * @param {Values} [values]
   */
  run(args, values = []) {
    const files = values.flatMap((one) => ["--values", typeof one === "string" ? this.path(one) : this.write(one)]);
    return outputOf("helm", [...args, ...files], { env: this.env });
  }

  /**
   * @param {Values} values
   * @param {...string} options
   */
  template(values, ...options) {
    return this.run(["template", "capstan", CHART, "--kube-version", "1.28.0", ...options], values);
  }
}

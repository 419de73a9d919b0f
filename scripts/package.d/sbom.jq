# CycloneDX 1.6 from `cargo metadata`. scripts/package provides the variables; $linked and $used are trees of cargo with their depths.
def lines: split("\n") | map(select(. != ""));
def rows: lines | map(capture("^(?<depth>[0-9]+) (?<name>[^ ]+) v(?<version>[^ ]+)") | { depth: (.depth | tonumber), id: "\(.name)@\(.version)" });
def set: map({ (.id): true }) | add;
def sha256($content): [{ alg: "SHA-256", content: $content }];

($used | rows) as $rows
| ($rows | set) as $is_used
| ($linked | rows | set) as $is_linked
| $rows[0].id as $program
| (reduce $rows[] as $row ({ path: [], of: {} };
    .path = .path[:$row.depth] + [$row.id]
    | .of[$row.id] += []
    | if $row.depth > 0 then .of[.path[-2]] += [$row.id] else . end
  ) | .of) as $needs
| ($lock | split("[[package]]") | map(
    capture("name = \"(?<name>.*)\"\nversion = \"(?<version>.*)\"\nsource = .*\nchecksum = \"(?<sum>.*)\"") | { "\(.name)@\(.version)": .sum }
  ) | add) as $checksums
| (.packages | map(.id = "\(.name)@\(.version)" | select($is_used[.id])) | sort_by(.id)) as $crates
| if ($crates | length) != ($is_used | length) then error("cargo tree and cargo metadata name different crates") else . end
| ($system | split(" ")) as [$distribution, $release]
| ([{ type: "library", name: "rust-std", version: $rust, description: "Rust's standard library", licenses: [{ expression: "MIT OR Apache-2.0" }] }]
  + ($libraries | lines | map(split(" ") as [$package, $package_version, $source] | {
      type: "library",
      name: ($package | sub("-\($arch)-cross$"; "")),
      description: "In the image; the archive and the Debian package use the machine's own"
    } | if $package_version then
      .version = ($package_version | sub("cross[0-9]+$"; ""))
      # A cross package has the files of the architecture's own, and another source.
      | (if .name == $package then "&upstream=\($source)" else "" end) as $upstream
      | .purl = "pkg:deb/\($distribution)/\(.name)@\(.version | @uri)?arch=\($arch)&distro=\($distribution)-\($release)\($upstream)"
    else . end))
  | map(."bom-ref" = "system:\(.name)")) as $others
| {
    bomFormat: "CycloneDX",
    specVersion: "1.6",
    version: 1,
    metadata: {
      timestamp: ($time | todate),
      component: {
        "bom-ref": $program,
        type: "application",
        name: "capstan",
        version: $version,
        hashes: sha256($hash),
        licenses: [{ expression: "Apache-2.0" }],
        properties: [{ name: "cdx:rustc:sbom:target:triple", value: $target }, { name: "capstan:source", value: $built_from }]
      }
    },
    components: (($crates | map(select(.id != $program) | {
        "bom-ref": .id,
        type: "library",
        name,
        version,
        # Macros and what build scripts use are not in the program.
        scope: (if $is_linked[.id] then "required" else "excluded" end),
        # Old crates write a slash for OR.
        licenses: [.license | values | { expression: gsub(" */ *"; " OR ") }]
      }
      # The workspace's own crates are not those of the same names on crates.io.
      + if .source then { purl: "pkg:cargo/\(.name)@\(.version | @uri)" } else { group: "capstan" } end
      + if $checksums[.id] then { hashes: sha256($checksums[.id]) } else {} end
    )) + $others),
    dependencies: ($needs | .[$program] += ($others | map(."bom-ref")) | to_entries | sort_by(.key) | map({ ref: .key, dependsOn: (.value | unique) }))
  }

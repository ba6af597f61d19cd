use super::project::{Package, PackageId, Project};
use serde_json::{Value, json};

/// Returns the software bill of materials (SBOM) of a binary in the CycloneDX 1.5 format
/// (https://cyclonedx.org/docs/1.5/json/). Omits the optional timestamp and serial number, so
/// that the output is reproducible.
pub(super) fn create(project: &Project) -> String {
    let libraries = project.crates.values().filter(|(package, _)| package.id != project.root);
    let root =
        project.crates.get(&project.root).map(|(package, _)| component(package, "application"));
    let dependencies = |(id, (_, crates)): (&PackageId, &(Package, Vec<PackageId>))| {
        let depends_on: Vec<String> =
            crates.iter().filter_map(|id| reference(project, id)).collect();
        json!({ "ref": reference(project, id), "dependsOn": depends_on })
    };
    let sbom = json!({
        "$schema": "http://cyclonedx.org/schema/bom-1.5.schema.json",
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": { "component": root },
        "components": libraries.map(|(package, _)| component(package, "library")).chain([lit_html()]).collect::<Vec<_>>(),
        "dependencies": project.crates.iter().map(dependencies).collect::<Vec<_>>(),
    });
    format!("{sbom:#}\n")
}

fn component(package: &Package, kind: &str) -> Value {
    let url = purl(package);
    let mut component = json!({
        "type": kind, "bom-ref": url, "name": package.name, "version": package.version, "purl": url,
    });
    if let Some(license) = &package.license {
        // Some crates separate alternative licenses with `/`, an old syntax for OR.
        let expression = license.replace('/', " OR ").replace("  ", " ");
        component["licenses"] = json!([{ "expression": expression }]);
    }
    component
}

/// The web UI embeds a file of this package, which cargo does not know.
fn lit_html() -> Value {
    let (name, version) = ("lit-html", "3.3.3");
    let url = format!("pkg:npm/{name}@{version}");
    json!({
        "type": "library", "bom-ref": url, "name": name, "version": version, "purl": url,
        "licenses": [{ "expression": "BSD-3-Clause" }],
    })
}

fn reference(project: &Project, id: &PackageId) -> Option<String> {
    project.crates.get(id).map(|(package, _)| purl(package))
}

/// https://github.com/package-url/purl-spec: `cargo` is the type for crates.io.
fn purl(package: &Package) -> String {
    format!("pkg:cargo/{}@{}", package.name, package.version.replace('+', "%2B"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Target;
    use crate::checkout::Checkout;
    use std::io::Write;
    use std::path::Path;
    use std::process::{Command, Stdio};

    #[test]
    #[ignore = "needs cyclonedx"]
    fn sbom_is_valid_cyclonedx() {
        let checkout = Checkout::containing(Path::new(env!("CARGO_MANIFEST_DIR"))).unwrap();
        let project = Project::of(&checkout, Target::STATIC[0]).unwrap();
        let sbom = create(&project);
        validate(&sbom);
        let has = |name: &str| sbom.contains(&format!("\"pkg:cargo/{name}@"));
        assert!(has("mesoform") && has("rustls") && has("openraft"), "{sbom}");
        let embedded = include_str!("../../../services/ui/pages/vendor/lit-html.js");
        assert!(embedded.contains(&lit_html()["version"].to_string()), "update the version");
        // These crates are only used by tests, build scripts and macros.
        assert!(!has("proptest") && !has("tonic-build") && !has("serde_derive"));
        assert_eq!(sbom, create(&Project::of(&checkout, Target::STATIC[0]).unwrap()));
    }

    /// Passes `sbom` to the validator of the CycloneDX project. `cyclonedx.sh` installs the
    /// validator, and prints its path.
    fn validate(sbom: &str) {
        let Some(program) = mesoform_skip::installed_by("cyclonedx.sh") else { return };
        let mut command = Command::new(program);
        command.stdin(Stdio::piped()).stderr(Stdio::piped());
        let mut validator = command.spawn().unwrap();
        validator.stdin.take().unwrap().write_all(sbom.as_bytes()).unwrap();
        let result = validator.wait_with_output().unwrap();
        assert!(result.status.success(), "{}", String::from_utf8_lossy(&result.stderr));
    }
}

mod context;
mod data;
mod later;
mod reading;
mod reference;
mod services;

use crate::{Project, Remarks, Sources, Surroundings, Translation, translate};
use mesoform_api::projects::ProjectStatus;
use serde_json::Value;
use std::path::{Path, PathBuf};

/// The folder of the project `shop`.
struct Folder(tempfile::TempDir);

struct Outcome {
    translation: Translation,
    errors: Vec<String>,
    warnings: Vec<String>,
}

impl Folder {
    fn with(files: &[(&str, &str)]) -> Self {
        let folder = Self(tempfile::tempdir().unwrap());
        files.iter().for_each(|(name, content)| folder.write(name, content.as_bytes()));
        folder
    }

    fn path(&self) -> PathBuf {
        self.0.path().join("shop")
    }

    fn write(&self, name: &str, content: &[u8]) {
        let path = self.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    }

    fn translate(&self, surroundings: &Surroundings) -> Outcome {
        Outcome::of(&self.path().join("compose.yaml"), &[], surroundings)
    }
}

fn translate_text(text: &str) -> Outcome {
    Folder::with(&[("compose.yaml", text)]).translate(&Surroundings::default())
}

impl Outcome {
    fn of(file: &Path, profiles: &[&str], surroundings: &Surroundings) -> Self {
        let profiles = profiles.iter().map(|it| (*it).to_owned()).collect();
        let (mut sources, remarks) = (
            Sources { files: vec![file.to_owned()], profiles, ..Sources::default() },
            Remarks::default(),
        );
        sources.files.extend(sources.find_override());
        let translation = translate(&Project::read(&sources, &remarks), surroundings, &remarks);
        let text = |it: crate::Remark| format!("{}: {}: {}", it.at.line, it.at.key, it.message);
        Self {
            translation,
            errors: remarks.take_errors().into_iter().map(text).collect(),
            warnings: remarks.take_warnings().into_iter().map(text).collect(),
        }
    }

    #[track_caller]
    fn definitions(&self) -> Vec<&Value> {
        assert_eq!(self.errors, [""; 0]);
        self.translation.apps.iter().map(|app| &app.definition).collect()
    }

    #[track_caller]
    fn app(&self, name: &str) -> &Value {
        self.definitions().into_iter().find(|app| app["id"] == format!("/shop/{name}")).unwrap()
    }

    /// The cluster after the deployment.
    fn deployed(&self) -> Surroundings {
        let status = ProjectStatus {
            project: Some(self.translation.record.clone()),
            has_addresses: true,
            ..ProjectStatus::default()
        };
        let mut cluster = Surroundings { status: Some(status), ..Surroundings::default() };
        for app in self.definitions() {
            let (id, mut app) = (app["id"].as_str().unwrap().to_owned(), app.clone());
            let volumes = app["container"]["volumes"]
                .as_array()
                .into_iter()
                .flatten()
                .filter(|it| it["persistent"].is_object());
            cluster.volumes.extend(
                volumes.map(|it| (id.clone(), it["containerPath"].as_str().unwrap().to_owned())),
            );
            for entry in app
                .get_mut("fetch")
                .and_then(Value::as_array_mut)
                .into_iter()
                .flatten()
                .filter(|it| it["extract"] != false)
            {
                entry["destPath"] = format!("{}.tar", entry["destPath"].as_str().unwrap()).into();
            }
            cluster.apps.insert(id, app);
        }
        cluster
    }

    fn paths(&self) -> String {
        self.translation
            .paths
            .iter()
            .map(|it| format!("{}: {} {}\n", it.service, it.path, it.outcome))
            .collect()
    }
}

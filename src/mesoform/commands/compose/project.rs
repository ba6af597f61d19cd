//! Finds the project that a command means: its files on this machine, and its apps in the cluster.

use crate::cli::{ApiOptions, ComposeOptions, DockerOptions, OutputOptions, ProjectOptions};
use crate::commands::app::compose::{self, jobs, origin};
use crate::commands::app::lookup;
use crate::commands::app::status::{self, Detail};
use crate::commands::find_cluster;
use crate::commands::session::Session;
use crate::exit::CommandError;
use anyhow::{Context as _, anyhow, bail};
use mesoform_api::apps::{AppState, AppStatus, InstanceState, InstanceStatus};
use mesoform_api::releases::CommandRun;
use mesoform_api::risks::OpenRisks;
use mesoform_api::routes::ListCommands;
use mesoform_api::volumes::HOLDER;
use mesoform_api::{Route as _, projects};
use mesoform_compose::{Project, Remarks, group_of};
use mesoform_transport::shell_word;
use std::path::PathBuf;

const NO_FILE: &str =
    "there is no compose.yaml in this folder or above; name a file with -f, before the command";

pub struct Files {
    /// Empty if none was found.
    paths: Vec<PathBuf>,
    /// By `-f` or by `COMPOSE_FILE`.
    are_named: bool,
    pub options: ComposeOptions,
    /// The options that select the project, each after a space, for commands in messages.
    selection: String,
}

impl Files {
    pub fn find(args: ProjectOptions) -> anyhow::Result<Self> {
        if args.file.iter().any(|file| file.as_os_str() == "-") {
            bail!(CommandError::Usage("-f: save the input to a file, and name that".to_owned()));
        }
        let mut selection = String::new();
        selection
            .extend(args.file.iter().map(|file| format!(" -f {}", shell_word(file.display()))));
        selection.extend(args.project_name.iter().map(|name| format!(" -p {}", shell_word(name))));
        let mut options = ComposeOptions {
            project_name: args.project_name,
            profile: args.profile,
            env_file: args.env_file,
            docker: DockerOptions {
                folder: args.project_directory,
                ignores_file_variable: !args.file.is_empty(),
                ..DockerOptions::default()
            },
            ..ComposeOptions::default()
        };
        if let Some(list) = std::env::var("COMPOSE_ENV_FILES").ok().filter(|list| !list.is_empty())
            && options.env_file.is_empty()
        {
            options.env_file = list.split(',').map(PathBuf::from).collect();
        }
        let sources = compose::sources(&[], &options);
        let named = Some(args.file).filter(|files| !files.is_empty());
        let named = named.or_else(|| sources.files_of_variable());
        let are_named = named.is_some();
        options.no_override = are_named || args.no_override;
        let paths = named.unwrap_or_else(|| Vec::from_iter(sources.find_file()));
        Ok(Self { paths, are_named, options, selection })
    }

    pub fn paths(&self) -> Result<&[PathBuf], CommandError> {
        match &self.paths[..] {
            [] => Err(CommandError::Usage(NO_FILE.to_owned())),
            paths => Ok(paths),
        }
    }

    /// In a folder below the project, the project's inventory counts.
    pub fn choose_inventory(&self, api: &mut ApiOptions) {
        let folder = self.paths.first().and_then(|file| file.parent());
        let here = std::env::current_dir().unwrap_or_default();
        if let Some(above) =
            folder.filter(|it| it.is_absolute() && here.starts_with(it) && here != *it)
            && !api.names_cluster()
        {
            api.inventory.extend(find_cluster::inventory_in(above));
        }
    }

    /// The options for a command about these services; none means all.
    pub fn options_for(&self, services: &[String], has_dependencies: bool) -> ComposeOptions {
        let mut options = ComposeOptions { service: services.to_vec(), ..self.options.clone() };
        options.docker.skips_dependencies = !has_dependencies;
        options
    }

    /// Fails with the mistakes in the files. Files of jobs are left out.
    pub fn read(&self, options: &ComposeOptions, output: OutputOptions) -> anyhow::Result<Project> {
        let (project, remarks) = self.read_with_remarks(options)?;
        compose::finish_reading(&remarks, output).map(|()| project)
    }

    pub fn read_with_remarks(
        &self,
        options: &ComposeOptions,
    ) -> anyhow::Result<(Project, Remarks)> {
        let mut paths = self.paths()?.to_vec();
        paths.retain(|path| jobs::read(path).is_none());
        let (mut sources, remarks) = (compose::sources(&paths, options), Remarks::default());
        sources.files.extend(sources.find_override().filter(|_| !options.no_override));
        let project = Project::read(&sources, &remarks);
        // The warnings are about a deployment.
        remarks.take_warnings();
        Ok((project, remarks))
    }
}

pub struct Service {
    pub name: String,
    pub app: AppStatus,
}

impl Service {
    /// The instances with their numbers, in order. During an update, two may have the same number.
    pub fn instances(&self) -> Vec<(usize, &InstanceStatus)> {
        let numbered = self.app.instances().iter().zip(1..);
        let mut all =
            Vec::from_iter(numbered.map(|(it, position)| (it.number.unwrap_or(position), it)));
        all.sort_by_key(|(number, it)| (*number, it.state == InstanceState::Stopping, it.outdated));
        all
    }

    /// The id of the instance with this number, or else the id of the app.
    pub fn target(&self, index: Option<usize>) -> anyhow::Result<String> {
        let Some(index) = index else { return Ok(self.app.id.clone()) };
        let found = self.instances().into_iter().find(|(number, _)| *number == index);
        found.map(|(_, instance)| instance.id.clone()).with_context(|| {
            format!("{} has no instance {index}; `mesoform compose ps` lists them", self.name)
        })
    }

    pub fn is_stopped(&self) -> bool {
        self.app.wanted == 0 && self.app.state != AppState::Idle
    }
}

/// A project as the cluster has it.
pub struct Deployed {
    pub session: Session,
    pub name: String,
    pub group: String,
    /// `None` if only its name is given.
    pub files: Option<Project>,
    pub record: Option<projects::Project>,
    /// Also those that the files lack.
    pub services: Vec<Service>,
    selection: String,
}

impl Deployed {
    pub async fn open(files: &Files, api: &ApiOptions) -> anyhow::Result<Self> {
        Self::read(files, Session::new(api).await?).await
    }

    pub async fn read(files: &Files, session: Session) -> anyhow::Result<Self> {
        // As in Compose, a name without -f means the project with this name, whatever the folder has.
        let name = files.options.project_name.clone().filter(|_| !files.are_named);
        let variable = std::env::var("COMPOSE_PROJECT_NAME").ok().filter(|name| !name.is_empty());
        let (name, project) = match name.or(variable.filter(|_| files.paths.is_empty())) {
            Some(name) => (name.to_lowercase(), None),
            None => {
                // A colleague without the project's secrets can still read its logs.
                let (project, remarks) = files.read_with_remarks(&files.options)?;
                if project.is_named_by_folder || project.service_names().next().is_none() {
                    compose::finish_reading(&remarks, session.output)?;
                }
                (project.name.clone(), Some(project))
            }
        };
        let group = group_of(&name);
        if group == "/" {
            bail!(CommandError::Usage("the project needs a name with a letter or a digit".into()));
        }
        let (known, apps) = tokio::try_join!(lookup::project(&session.client, &group), async {
            status::read(&session.client, &[&group], Detail::Instances).await
        },)?;
        let names = known.project.iter().flat_map(|record| &record.services);
        let to_service = |app: AppStatus| {
            let last = app.id.strip_prefix(&format!("{group}/")).filter(|last| *last != HOLDER)?;
            let name = names.clone().find(|(_, id)| **id == app.id).map_or(last, |(name, _)| name);
            app.version.is_some().then(|| name.to_owned()).map(|name| Service { name, app })
        };
        let services = apps.into_iter().filter_map(to_service).collect();
        let (record, selection) = (known.project, files.selection.clone());
        Ok(Self { session, name, group, files: project, record, services, selection })
    }

    /// A change from the checkout of another project with the same name is a risk.
    pub async fn check_origin(&self) -> anyhow::Result<()> {
        let Some((files, record)) = self.files.as_ref().zip(self.record.as_ref()) else {
            return Ok(());
        };
        let found = origin::find(files).await;
        let Some(risk) = origin::replace(&mut record.origin.clone(), found, &self.name) else {
            return Ok(());
        };
        let open =
            OpenRisks { risks: vec![risk], safeguards: self.session.has_safeguards().await? };
        self.session.consent.decide(open, self.session.output).await
    }

    /// `mesoform compose ARGUMENTS` for this project and cluster, in backticks.
    pub fn command(&self, arguments: &str) -> String {
        format!("`mesoform compose{}{} {arguments}`", self.selection, self.session.client.options())
    }

    pub fn service(&self, name: &str) -> anyhow::Result<&Service> {
        if let Some(service) = self.services.iter().find(|service| service.name == name) {
            return Ok(service);
        }
        let (project, cluster) = (&self.name, self.session.client.cluster());
        let mut in_files =
            self.files.iter().flat_map(|it| it.service_names().chain(it.inactive_names()));
        Err(if in_files.any(|known| known == name) {
            let up = self.command(&format!("up -d {name}"));
            let idle = self.command(&format!("up -d --scale {name}=0 {name}"));
            anyhow!(
                "the service {name} of {project} is not on the cluster {cluster}; {up} starts it, and {idle} deploys it only for `run`"
            )
        } else if self.services.is_empty() {
            anyhow!("{}", self.absence())
        } else {
            let all = Vec::from_iter(self.services.iter().map(|service| service.name.as_str()));
            anyhow!("the project {project} has no service {name}; it has {}", all.join(", "))
        })
    }

    /// The last run of a service that is a migration.
    pub async fn last_run(&self, service: &Service) -> anyhow::Result<Option<CommandRun>> {
        if service.app.wanted > 0 {
            return Ok(None);
        }
        let all = self.session.client.ask(ListCommands.at(&[&service.app.id])).await?.commands;
        Ok(all.into_iter().find(|run| run.is_migration && service.app.state != AppState::Suspended))
    }

    /// The message for a project without services.
    pub fn absence(&self) -> String {
        let (cluster, up) = (self.session.client.cluster(), self.command("up -d"));
        format!(
            "the cluster {cluster} has no services of the project {}; {up} deploys it",
            self.name
        )
    }

    /// The named services, or else all.
    pub fn named_or_all(&self, names: &[String]) -> anyhow::Result<Vec<&Service>> {
        if names.is_empty() {
            return Ok(self.services.iter().collect());
        }
        names.iter().try_for_each(|name| self.service(name).map(drop))?;
        Ok(self.services.iter().filter(|service| names.contains(&service.name)).collect())
    }

    /// The named services, or else those that the files have in the selected profiles.
    pub fn named_or_active(&self, names: &[String]) -> anyhow::Result<Vec<&Service>> {
        let mut services = self.named_or_all(names)?;
        if let Some(files) = self.files.as_ref().filter(|_| names.is_empty()) {
            services.retain(|service| files.service_names().any(|name| name == service.name));
        }
        Ok(services)
    }
}

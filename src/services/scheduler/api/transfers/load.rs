//! Loads archives and a dump into new volumes. A verification then deletes these, and an import lets the app use them.

use super::Operation;
use super::dumps::{LoadedDump, Origin, Passwords, start_time};
use super::scratch::Scratch;
use crate::model::{AppDefinition, AppId, DumpTool, Instance, InstanceId};
use mesoform_api::labels::{BACKUP, RESTORE_COMMAND};
use mesoform_streams::transfer::{Channel, Direction, MYSQL_FILES, OpenVolume, POSTGRES_FILES};
use std::io;
use std::sync::Arc;
use tokio::time::timeout;

/// What the client says about its data. It sends an archive for each of its paths, and then the dump.
pub struct Data {
    pub has_dump: bool,
    /// Of the archives, if that is known.
    pub bytes: u64,
    /// The app that the data is from, if that is another one, such as production for staging.
    pub other_app: Option<AppId>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    Verification,
    Import,
}

pub struct Load<'a> {
    pub purpose: Purpose,
    /// The id under which the transfer to `copy` runs.
    pub transfer: &'a InstanceId,
    pub copy: &'a Instance,
    /// Whether a scratch instance may run. It reads the dump, or starts a database on its files.
    pub may_run: bool,
}

pub enum LoadError {
    /// The cluster could not try to load the data, which may be good.
    NoRoom(io::Error),
    Failed(io::Error),
}

#[derive(Default)]
pub struct Loaded {
    /// Whether a scratch instance has run with the data.
    pub has_run: bool,
    /// The objects of a dump that could not be created. They have no rows.
    pub missing: Vec<String>,
}

impl From<LoadError> for io::Error {
    fn from(error: LoadError) -> Self {
        match error {
            LoadError::NoRoom(cause) => {
                Self::other(format!("{cause}; free some space, or choose another host with --to"))
            }
            LoadError::Failed(cause) => cause,
        }
    }
}

impl Operation {
    /// `before_run` is awaited between the archives and the scratch instance.
    pub(super) async fn load<T>(
        &self,
        load: &Load<'_>,
        before_run: impl Future<Output = io::Result<T>>,
    ) -> Result<(T, Loaded), LoadError> {
        let work = async {
            let server = self.receive_archives(load.copy).await?;
            if server.is_none() && load.purpose == Purpose::Verification {
                self.check_that_no_database_is_expected(load.copy)?;
            }
            let prepared = before_run.await?;
            let scratch = Scratch { steps: &self.steps, transfer: load.transfer, copy: load.copy };
            let loaded = match server {
                _ if !load.may_run => Loaded::default(),
                _ if self.data.has_dump => self.read_dump(&scratch).await?,
                Some(server) => self.start_database(&scratch, &server, load.purpose).await?,
                None => Loaded::default(),
            };
            Ok((prepared, loaded))
        };
        self.guarded(load.copy, load.purpose, self.data.bytes, work).await
    }

    /// Ends `work` as soon as the disk of `copy` has no more room.
    pub(super) async fn guarded<T>(
        &self,
        copy: &Instance,
        purpose: Purpose,
        expected_bytes: u64,
        work: impl Future<Output = io::Result<T>>,
    ) -> Result<T, LoadError> {
        let mut guard =
            self.guard(copy, purpose, expected_bytes).await.map_err(LoadError::NoRoom)?;
        tokio::select! {
            biased;
            Err(cause) = guard.receiver.finish() => Err(LoadError::NoRoom(cause)),
            result = work => result.map_err(LoadError::Failed),
        }
    }

    async fn guard(
        &self,
        copy: &Instance,
        purpose: Purpose,
        expected_bytes: u64,
    ) -> io::Result<Channel> {
        let path = copy.all_volumes().next().map_or("", |volume| &volume.container_path);
        let request = OpenVolume {
            expected_bytes,
            is_for_use: purpose == Purpose::Import,
            ..super::request_for(copy, path, Direction::Guard)?
        };
        let mut guard = self.steps.open_with(copy, &request).await?;
        guard.receiver.finish().await.map(|()| guard)
    }

    /// Returns the server of the app, if the archives have its files.
    async fn receive_archives(&self, copy: &Instance) -> io::Result<Option<DumpTool>> {
        let (server, mut has_files) = (self.app().and_then(|app| app.database_server()), false);
        for path in &self.paths {
            let request = OpenVolume {
                subfolder: self.subfolder(copy, path),
                finds_databases: server.is_some(),
                ..super::request_for(copy, path, Direction::Write)?
            };
            let mut volume = self.steps.open_with(copy, &request).await?;
            volume.deliver(&mut *self.input.lock().await).await?;
            has_files |= matches!(
                (&server, volume.receiver.last_remark().as_deref()),
                (Some(DumpTool::Postgres), Some(POSTGRES_FILES))
                    | (Some(DumpTool::Mysql), Some(MYSQL_FILES))
            );
        }
        Ok(server.filter(|_| has_files))
    }

    /// Fails for a PostgreSQL whose files are in none of its volumes. It would lose its data at each restart.
    fn check_that_no_database_is_expected(&self, copy: &Instance) -> io::Result<()> {
        let is_postgres = self
            .app()
            .is_some_and(|app| app.postgres_version().is_some() && app.database_server().is_some());
        if is_postgres
            && copy.all_volumes().all(|volume| self.paths.contains(&volume.container_path))
        {
            return Err(io::Error::other(
                "the volumes have no files of PostgreSQL; its PGDATA must be in one of them",
            ));
        }
        Ok(())
    }

    async fn read_dump(&self, scratch: &Scratch<'_>) -> io::Result<Loaded> {
        let ((app, tool), (task, hint)) = (self.reader_of_dump()?, scratch.start().await?);
        let _ = timeout(start_time(&app, &tool), scratch.await_health(&app, &task)).await;
        let input = &mut *self.input.lock().await;
        let result = self.steps.load_dump(&task, &tool, self.passwords(), input).await;
        let LoadedDump { missing, remark } =
            result.map_err(|error| io::Error::other(format!("{error}{hint}")))?;
        if let Some(remark) = remark {
            self.say(remark).await?;
        }
        scratch.stop().await.map(|()| Loaded { has_run: true, missing })
    }

    /// An import starts the app itself next, so it needs a scratch instance only to set the password.
    async fn start_database(
        &self,
        scratch: &Scratch<'_>,
        server: &DumpTool,
        purpose: Purpose,
    ) -> io::Result<Loaded> {
        if purpose == Purpose::Verification {
            self.run_in_scratch(scratch, server, "check").await?;
            return Ok(Loaded { has_run: true, ..Loaded::default() });
        }
        let result = match (self.passwords(), server) {
            (Passwords::OfData, _) => return Ok(Loaded::default()),
            // Without its own login, a copy would be of no use.
            (Passwords::KeepAll(origin), DumpTool::Postgres) => {
                let action = format!("adopt_files {}", origin.arguments());
                let cure = "; another major version needs a dump, for which the original needs the label MESOFORM_BACKUP: postgres";
                self.run_in_scratch(scratch, server, &action)
                    .await
                    .map_err(|cause| io::Error::other(format!("{cause}{cure}")))?;
                Ok(())
            }
            (Passwords::KeepMain, DumpTool::Postgres) => {
                self.run_in_scratch(scratch, server, "keep_password").await
            }
            _ => Err(io::Error::other("only a dump can keep those of this server")),
        };
        scratch.stop().await?;
        let text = match &result {
            Ok(()) => "the database keeps its present POSTGRES_PASSWORD".to_owned(),
            Err(cause) => format!("the database has the passwords of the backup: {cause}"),
        };
        self.say(text).await.map(|()| Loaded { has_run: result.is_ok(), ..Loaded::default() })
    }

    /// `action` is a function of the server's script.
    async fn run_in_scratch(
        &self,
        scratch: &Scratch<'_>,
        server: &DumpTool,
        action: &str,
    ) -> io::Result<()> {
        let (task, hint) = scratch.start().await?;
        match self.steps.run_action(&task, server, action).await {
            Ok(Some(warning)) => self.say(warning).await,
            Ok(None) => Ok(()),
            Err(error) => {
                Err(io::Error::other(format!("the database fails with these files: {error}{hint}")))
            }
        }
    }

    pub(super) fn app(&self) -> Option<Arc<AppDefinition>> {
        self.steps.handle.view().state.definition_with_volumes(&self.instance.app)
    }

    pub(super) fn can_run_in_scratch(&self) -> bool {
        self.app().is_some_and(|app| app.scratch_run(app.id.clone(), &self.instance).is_some())
    }

    pub(super) fn reader_of_dump(&self) -> io::Result<(Arc<AppDefinition>, DumpTool)> {
        let tool_of = |app: &AppDefinition| app.restore_tool().or_else(|| app.database_server());
        self.app().and_then(|app| tool_of(&app).map(|tool| (app, tool))).ok_or_else(|| {
            io::Error::other(format!(
                "to read a dump, {} needs the label {RESTORE_COMMAND}, or {BACKUP} with postgres or mysql",
                self.instance.app
            ))
        })
    }

    fn other_app(&self) -> Option<Arc<AppDefinition>> {
        self.steps.handle.view().state.definition_with_volumes(self.data.other_app.as_ref()?)
    }

    /// The names in the other app. If the name of its database is unknown, it is empty, and no database is renamed.
    fn origin(&self) -> Origin {
        let app = self.other_app();
        let value = |names: &[&str]| {
            let app = app.as_ref()?;
            let is_set = |name: &&str| {
                app.env.contains_key(*name) || app.env.contains_key(&format!("{name}_FILE"))
            };
            if names.iter().any(is_set) { app.plain_variable(names) } else { Some("postgres") }
        };
        Origin {
            user: value(&["POSTGRES_USER"]).unwrap_or("postgres").to_owned(),
            database: value(&["POSTGRES_DB", "POSTGRES_USER"]).unwrap_or_default().to_owned(),
        }
    }

    /// MySQL cannot rename a database, so the clients of a copy would find an empty one, or none.
    pub(super) fn check_names_of_copy(&self) -> io::Result<()> {
        let (Some(own), Some(other)) = (self.app(), self.other_app()) else { return Ok(()) };
        for names in [["MARIADB_DATABASE", "MYSQL_DATABASE"], ["MARIADB_USER", "MYSQL_USER"]] {
            if let (Some(own_name), Some(other_name)) =
                (own.plain_variable(&names), other.plain_variable(&names))
                && own_name != other_name
                && own.database_server() == Some(DumpTool::Mysql)
            {
                return Err(io::Error::other(format!(
                    "{} has {own_name} in {}, and {} has {other_name}; a copy needs the same name. Nothing was changed",
                    own.id,
                    names.join(" or "),
                    other.id
                )));
            }
        }
        Ok(())
    }

    /// If the secret of a password was changed, clients use its new value, so the database must keep that. Otherwise the
    /// data decides, since the password may have been changed only in the database.
    pub(super) fn passwords(&self) -> Passwords {
        let (view, app) = (self.steps.handle.view(), self.app());
        let is_changed = |name: String| {
            view.state.secrets.get(name.as_str()).is_some_and(|secret| secret.previous.is_some())
        };
        if self.data.other_app.is_some() {
            Passwords::KeepAll(self.origin())
        } else if app.iter().flat_map(|app| app.database_passwords()).any(is_changed) {
            Passwords::KeepMain
        } else {
            Passwords::OfData
        }
    }
}

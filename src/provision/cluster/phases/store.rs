//! Keeps the images and files of the schedulers that a command removes. The cluster may have no other copy.

use super::connect;
use super::status::WithoutFailures;
use crate::run::{HostRun, Run, RunError};
use crate::{HostPaths, RunEvent, Service};
use async_recursion::async_recursion as boxed;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A part must travel within the time limit of one command.
const PART_BYTES: usize = 2 << 20;

/// For machines that are about to be destroyed: copies what only they have.
///
/// # Errors
/// The rest of the cluster has no scheduler that can take it.
#[boxed(?Send)]
pub async fn save_store_of(run: &mut Run, hosts: &[String]) -> Result<(), RunError> {
    if run.spec.hosts.iter().all(|host| hosts.contains(&host.name)) {
        return Ok(());
    }
    run.hosts.retain(|host| hosts.contains(&host.spec.name));
    connect::inspect(run).await;
    save(run, |_| true).await
}

/// Tells the operator before the question that the images end with the cluster.
pub(super) async fn announce_deletion(run: &Run) -> Result<(), RunError> {
    if !blobs_of(run.hosts.iter().filter(|host| host.spec.runs(Service::Scheduler)))
        .await?
        .is_empty()
    {
        let message = "this deletes the stored images and files; --keep-data keeps them".to_owned();
        run.observer.on_event(RunEvent::Notice { message });
    }
    Ok(())
}

/// Copies the blobs that only the leaving hosts have to a scheduler that stays.
pub(super) async fn save(run: &mut Run, is_leaving: fn(&HostRun) -> bool) -> Result<(), RunError> {
    if blobs_of(run.hosts.iter().filter(|host| is_leaving(host))).await?.is_empty() {
        return Ok(());
    }
    let unselected = connect_to_other_schedulers(run).await;
    let staying = run.hosts.iter().filter(|host| !is_leaving(host)).chain(&unselected);
    let staying = Vec::from_iter(
        staying.filter(|host| is_connected(host) && host.spec.runs(Service::Scheduler)),
    );
    let kept = blobs_of(staying.iter().copied()).await?;
    let mut last_copies = blobs_of(run.hosts.iter().filter(|host| is_leaving(host))).await?;
    last_copies.retain(|blob, _| !kept.contains_key(blob));
    let Some(name) = last_copies.values().next().map(|host| &host.spec.name) else { return Ok(()) };
    let notice = |message| run.observer.on_event(RunEvent::Notice { message });
    let copy_all = async {
        let target =
            staying.first().ok_or_else(|| RunError::Failed("no other master answers".into()))?;
        notice(format!(
            "copying the images and files that only {name} has to {}",
            target.spec.name
        ));
        for (blob, source) in &last_copies {
            copy(blob, source, target).await?;
        }
        Ok::<_, RunError>(())
    };
    match copy_all.await {
        Err(cause) if run.deletes_volumes => {
            notice(format!("{name}: this deletes the last copy of images or files, since {cause}"))
        }
        Err(cause) => {
            return Err(RunError::Refused(format!(
                "{name} was not removed, since it has the last copy of images or files, and {cause}; add or repair another master, or allow their deletion with --delete-volumes"
            )));
        }
        Ok(()) => {}
    }
    Ok(())
}

/// Those that `--limit` excludes.
async fn connect_to_other_schedulers(run: &mut Run) -> Vec<HostRun> {
    let is_selected = |name: &str| run.hosts.iter().any(|host| host.spec.name == name);
    let others = run.spec.hosts_with(Service::Scheduler).filter(|host| !is_selected(&host.name));
    let others = others.cloned().map(HostRun::new).collect();
    let (selected, observer) =
        (std::mem::replace(&mut run.hosts, others), Arc::clone(&run.observer));
    run.observer = Arc::new(WithoutFailures(Arc::clone(&observer)));
    connect::inspect(run).await;
    (run.observer, run.summary.hosts) = (observer, selected.len());
    let mut others = std::mem::replace(&mut run.hosts, selected);
    others.retain(|host| host.facts.cluster.as_ref().is_some_and(|it| it.name == run.spec.name));
    others
}

fn is_connected(host: &HostRun) -> bool {
    host.failure.is_none() && host.connection.is_some()
}

/// Each blob with one host that has it.
async fn blobs_of<'a>(
    hosts: impl Iterator<Item = &'a HostRun>,
) -> Result<BTreeMap<String, &'a HostRun>, RunError> {
    let mut blobs = BTreeMap::new();
    for host in hosts.filter(|host| is_connected(host)) {
        let script =
            format!("for it in {0}/incoming {0}/blobs; do test ! -d $it || ls $it; done", folder());
        let list = run_script(host, &script, b"").await?;
        let is_digest =
            |name: &&str| name.len() == 64 && name.bytes().all(|it| it.is_ascii_hexdigit());
        blobs.extend(
            String::from_utf8_lossy(&list)
                .lines()
                .filter(is_digest)
                .map(|it| (it.to_owned(), host)),
        );
    }
    Ok(blobs)
}

/// The scheduler takes the blob from its folder `incoming`.
async fn copy(blob: &str, source: &HostRun, target: &HostRun) -> Result<(), RunError> {
    let folder = folder();
    run_script(target, &format!("cd {folder}; mkdir -p incoming; rm -f incoming/part"), b"")
        .await?;
    for index in 0_u64.. {
        let read = format!("dd if={folder}/blobs/{blob} bs={PART_BYTES} skip={index} count=1");
        let part = run_script(source, &read, b"").await?;
        run_script(target, &format!("cat >>{folder}/incoming/part"), &part).await?;
        if part.len() < PART_BYTES {
            break;
        }
    }
    let finish = format!(
        "cd {folder}/incoming; echo \"{blob}  part\" | sha256sum -c; chown -h $(stat -c %u:%g ..) . part; mv part {blob}; sync"
    );
    run_script(target, &finish, b"").await.map(drop)
}

fn folder() -> String {
    HostPaths::system().var.join("scheduler/store").display().to_string()
}

async fn run_script(host: &HostRun, script: &str, input: &[u8]) -> Result<Vec<u8>, RunError> {
    let output = host.connection()?.exec_as_root(&format!("sh -ec '{script}'"), input).await?;
    match output.exit.success() {
        true => Ok(output.stdout),
        false => Err(RunError::Failed(format!(
            "the store on {} fails: {}",
            host.spec.name,
            output.stderr.trim()
        ))),
    }
}

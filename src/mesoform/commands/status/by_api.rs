//! `mesoform status` with a token, and without SSH.

use crate::cli::{ApiOptions, StatusArgs};
use crate::commands::api::is_cluster_of_folder;
use crate::commands::session::Session;
use crate::exit::Exit;
use crate::render::{self, Table, one_line};
use mesoform_api::Route as _;
use mesoform_api::cluster::Health;
use mesoform_api::monitoring::{CurrentProblem, Kind, ProblemList};
use mesoform_api::routes::{ListProblems, ShowHealth};
use serde_json::json;

const UNSEEN: [&str; 5] = [
    "the units of systemd",
    "the hosts' clocks",
    "the connections between hosts",
    "differences from the inventory",
    "who has last applied settings",
];

/// `None`: the hosts can be asked, which tell more.
pub async fn options(args: &StatusArgs) -> Option<ApiOptions> {
    let options = ApiOptions {
        url: args.url.clone(),
        ca_file: args.ca_file.clone(),
        token_file: args.token_file.clone(),
        data_dir: args.data_dir.clone(),
        is_operator: false,
        ..args.hosts.api(args.output)
    };
    let is_from_environment =
        std::env::var("MESOFORM_URL").is_ok_and(|urls| urls == args.url.join(","));
    let can_ask_hosts = args.url.concat().is_empty()
        || is_from_environment
            && (args.hosts.limit.is_some() || is_cluster_of_folder(&options).await);
    (args.token_file.is_some() || !can_ask_hosts).then_some(options)
}

pub async fn run(options: &ApiOptions, only_services: bool) -> anyhow::Result<Exit> {
    let session = Session::new(options).await?;
    let health = session.client.ask(ShowHealth.call()).await?;
    let mut problems = health.problems.clone();
    let list = match health.schedulers.iter().any(|it| it.leader && it.reachable) {
        true => session.client.ask(ListProblems.call()).await,
        false => Err(anyhow::anyhow!("no scheduler leads")),
    };
    let list = list.unwrap_or_else(|error| {
        problems.push(format!("the state of agents and apps is unknown: {error:#}"));
        ProblemList::default()
    });
    let describe = |all: &[CurrentProblem]| {
        let counted = all
            .iter()
            .map(|it| &it.problem)
            .filter(|it| !only_services || ![Kind::App, Kind::Job].contains(&it.kind));
        Vec::from_iter(counted.map(|it| format!("{}; {}", it.cause, it.cure)))
    };
    problems.retain(|text| list.problems.iter().all(|it| it.problem.cause != *text));
    problems.extend(describe(&list.problems));
    let warnings = describe(&list.warnings);
    if session.is_json() {
        let messages =
            |all: &[String]| Vec::from_iter(all.iter().map(|it| json!({ "message": it })));
        render::json_line(&json!({
            "event": "status", "cluster": health.cluster, "services": health, "unseen": UNSEEN,
            "health": { "problems": messages(&problems), "warnings": messages(&warnings) },
        }));
    } else {
        let mut lines = vec![table(&health).text(render::width())];
        lines.push(one_line(&format!("the cluster {:?}, as its API reports it", health.cluster)));
        lines.push(format!("without SSH, this does not show: {}", UNSEEN.join(", ")));
        lines.extend(
            problems.is_empty().then(|| session.style.good("all is well, as far as the API shows")),
        );
        for (label, all) in [("warning:", &warnings), ("wrong:", &problems)] {
            lines.extend(
                all.iter().map(|it| format!("{} {}", session.style.bad(label), one_line(it))),
            );
        }
        render::print_result(&(lines.join("\n") + "\n"))?;
    }
    Ok(if problems.is_empty() { Exit::Success } else { Exit::HostFailed })
}

fn table(health: &Health) -> Table {
    let mut table = Table::new(&["HOST", "SERVICE", "STATUS"]);
    for (service, members) in
        [("quorum", &health.quorum), ("master", &health.masters), ("scheduler", &health.schedulers)]
    {
        for member in members {
            let state = match (member.reachable, member.leader) {
                (false, _) => "unreachable",
                (true, true) => "leader",
                (true, false) => "follower",
            };
            table.row(vec![
                member.host.clone(),
                service.to_owned(),
                member.problem.as_deref().unwrap_or(state).to_owned(),
            ]);
        }
    }
    table
}

//! `mesoform status` with a token, and without SSH.

use crate::cli::{ApiOptions, StatusArgs};
use crate::commands::alerts;
use crate::commands::api::is_cluster_of_folder;
use crate::commands::session::Session;
use crate::exit::Exit;
use crate::render::{self, Table, one_line};
use mesoform_api::Route as _;
use mesoform_api::cluster::Health;
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_api::routes::ShowHealth;
use mesoform_problems::{judge, name_cluster, rules};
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
    let verdict = verdict(&session, &health).await;
    let is_of_app = |problem: &Problem| [Kind::App, Kind::Job].contains(&problem.kind);
    let (warnings, problems): (Vec<_>, Vec<_>) = verdict
        .into_iter()
        .filter(|problem| !(only_services && is_of_app(problem)))
        .partition(|problem| problem.warning);
    let describe = |problem: &Problem| format!("{}; {}", problem.cause, problem.cure);
    if session.is_json() {
        let messages = |all: &[Problem]| {
            Vec::from_iter(
                all.iter().map(|one| json!({ "message": describe(one), "kind": one.kind })),
            )
        };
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
        for problem in warnings.iter().chain(&problems) {
            let label = match problem.happened {
                Some(_) => "earlier:",
                None if problem.warning => "warning:",
                None => "wrong:",
            };
            lines.push(format!("{} {}", session.style.bad(label), one_line(&describe(problem))));
        }
        render::print_result(&(lines.join("\n") + "\n"))?;
    }
    Ok(if problems.is_empty() { Exit::Success } else { Exit::HostFailed })
}

/// The leader's list, and the members that have stopped answering since.
async fn verdict(session: &Session, health: &Health) -> Vec<Problem> {
    let mut problems = match alerts::current_list(session, health).await {
        Ok(list) => {
            let listed =
                list.problems.into_iter().chain(list.warnings).map(|current| current.problem);
            let of_members = rules::of_members(&health.quorum, &health.masters, &health.schedulers);
            judge(listed.chain(of_members)).problems
        }
        Err(error) => {
            let unknown = format!("the state of agents and apps is unknown: {error:#}");
            let causes = health.problems.iter().chain([&unknown]);
            causes
                .map(|cause| Problem::new(Kind::Cluster, "", cause, rules::START_SERVICE))
                .collect()
        }
    };
    for problem in &mut problems {
        problem.cure = name_cluster(&problem.cure, &session.options.inventory);
    }
    problems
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

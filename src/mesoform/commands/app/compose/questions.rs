//! Asks a person what the files leave open.

use crate::commands::confirm::ask;
use anyhow::Context as _;
use mesoform_api::projects::PathMeaning;
use mesoform_compose::{Surroundings, Translation};
use std::collections::BTreeMap;

type Meanings = BTreeMap<String, PathMeaning>;

const MEANINGS: [&str; 5] = [
    "Services can write to these paths. The cluster remembers what you choose:",
    "  send   each deployment sends it; what a service writes there is lost",
    "  copy   it is data, which starts with what this machine has",
    "  empty  it is data, which starts empty",
    "  host   it is the same path on the service's host",
];

/// One question for all paths, which is repeated until the user accepts the list.
pub async fn choose_paths(mut meanings: Meanings) -> anyhow::Result<Meanings> {
    let mut lines = Vec::from(MEANINGS.map(str::to_owned));
    while !meanings.is_empty() {
        lines.extend(
            meanings
                .iter()
                .zip(1..)
                .map(|((path, meaning), number)| format!("{number}. {meaning:<5}  {path}")),
        );
        let question = "Press Enter to accept, or change some, as in 1=copy".to_owned();
        let answer = ask(std::mem::take(&mut lines), question)
            .await
            .context("not confirmed; nothing was changed")?
            .to_lowercase();
        if ["", "y", "yes"].contains(&answer.as_str()) {
            break;
        }
        anyhow::ensure!(
            !["n", "no"].contains(&answer.as_str()),
            "not confirmed; nothing was changed"
        );
        if change(&mut meanings, &answer).is_none() {
            lines.push("Write a number of this list, and send, copy, empty or host.".to_owned());
        }
    }
    Ok(meanings)
}

fn change(meanings: &mut Meanings, answer: &str) -> Option<()> {
    let mut words = answer.split([' ', '=', ',', ':', '.']).filter(|it| !it.is_empty());
    while let Some(number) = words.next() {
        let word = words.next()?;
        *meanings.values_mut().nth(number.parse::<usize>().ok()?.checked_sub(1)?)? =
            *PathMeaning::ALL.iter().find(|it| it.as_str() == word)?;
    }
    Some(())
}

/// Asks for each new service with `ports` whether it is public.
pub async fn choose_ports(translation: &Translation, surroundings: &mut Surroundings) {
    for service in translation
        .apps
        .iter()
        .filter(|app| !surroundings.apps.contains_key(&app.id))
        .map(|app| &app.service)
    {
        let Some(ports) = translation.unpublished.get(service) else { continue };
        let (all, is_single) = (Vec::from_iter(ports.iter().map(u16::to_string)), ports.len() == 1);
        let yes = if is_single { "y".to_owned() } else { all.join("/") };
        let question = format!(
            "Publish {service} (HTTP on port {}) at the load balancer, or open its ports as written, for everyone? [{yes}/open/N]",
            all.join(" or ")
        );
        loop {
            match ask(Vec::new(), question.clone())
                .await
                .unwrap_or_default()
                .to_lowercase()
                .as_str()
            {
                "" | "n" | "no" => {}
                "open" => _ = surroundings.opened.insert(service.clone()),
                "y" | "yes" if is_single => {
                    _ = surroundings.published.insert(service.clone(), None)
                }
                port if all.iter().any(|it| it == port) => {
                    _ = surroundings.published.insert(service.clone(), port.parse().ok())
                }
                _ => continue,
            }
            break;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_changes_the_numbered_paths() {
        let mut meanings =
            Meanings::from(["./a", "./b"].map(|it| (it.to_owned(), PathMeaning::Send)));
        assert_eq!(change(&mut meanings, "2=copy, 1 empty"), Some(()));
        assert!(
            ["0=copy", "3=copy", "1", "1=keep"]
                .iter()
                .all(|it| change(&mut meanings, it).is_none())
        );
        assert_eq!(Vec::from_iter(meanings.into_values()), [PathMeaning::Empty, PathMeaning::Copy]);
    }
}

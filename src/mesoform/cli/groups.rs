//! Lists the commands by their subject in the help. clap has headings only for options.

use clap::Command;

const GROUPS: [(&str, &[&str]); 5] = [
    ("Apps", &["compose", "app", "job", "image", "secret", "volume", "ui"]),
    (
        "Cluster",
        &["init", "up", "vagrant", "status", "alerts", "doctor", "logs", "restart", "down"],
    ),
    ("Maintenance", &["drain", "undrain", "backup", "restore", "token", "adopt", "rotate"]),
    ("Hosts", &["play", "run", "vault", "push", "apply", "render", "serve", "hosts", "inventory"]),
    ("Other commands", &[]),
];

pub fn with_grouped_help(cli: Command) -> Command {
    let (header, literal) = (cli.get_styles().get_header(), cli.get_styles().get_literal());
    let visible = || cli.get_subcommands().filter(|command| !command.is_hide_set());
    let has_group =
        |command: &Command| GROUPS.iter().any(|(_, names)| names.contains(&command.get_name()));
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (title, names) in GROUPS {
        template += &format!("\n{header}{title}:{header:#}\n");
        let others = visible().filter(|command| names.is_empty() && !has_group(command));
        let named = names.iter().filter_map(|name| visible().find(|it| it.get_name() == *name));
        for command in named.chain(others) {
            let about = command.get_about().unwrap_or_default();
            template += &format!("  {literal}{:<11}{literal:#}  {about}\n", command.get_name());
        }
    }
    template += &format!("\n{header}Options:{header:#}\n{{options}}{{after-help}}");
    cli.help_template(template)
}

//! The top-level help page, with commands in groups, everyday ones first. Clap has no headings for commands.

use clap::Subcommand;
use clap::builder::{StyledStr, Styles};

use super::Command;

const GROUPS: [(&str, &[&str]); 5] = [
    ("Watch a node", &["status", "doctor", "validators", "duties", "duty", "rewards", "events", "report"]),
    ("Run a node", &["init", "run", "reload", "drain", "release-brake", "trial"]),
    ("Back up and move", &["backup", "restore", "history", "import"]),
    ("On chain", &["operator", "operators", "validator", "cluster", "account", "dkg"]),
    ("Advanced", &["standby", "signer", "registry", "checkpoint", "network", "completions", "manpages"]),
];

/// The top-level help template.
pub(super) fn template() -> StyledStr {
    let (commands, styles) = (Command::augment_subcommands(clap::Command::new("")), Styles::default());
    let (header, literal) = (styles.get_header(), styles.get_literal());
    let width = commands.get_subcommands().map(|command| command.get_name().len()).max().unwrap_or(0);
    let mut page = "{about-with-newline}\n{usage-heading} {usage}\n\n".to_owned();
    for (title, names) in GROUPS {
        page += &format!("{header}{title}:{header:#}\n");
        for name in names {
            let about = commands
                .find_subcommand(name)
                .and_then(clap::Command::get_about)
                .cloned()
                .unwrap_or_default();
            page += &format!("  {literal}{name:width$}{literal:#}  {about}\n");
        }
        page.push('\n');
    }
    format!("{page}{header}Options:{header:#}\n{{options}}{{after-help}}").into()
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn every_command_is_in_one_group() {
        let root = crate::cli::Cli::command();
        let mut all: Vec<_> = root.get_subcommands().map(clap::Command::get_name).collect();
        let mut grouped = GROUPS.map(|(_, names)| names).concat();
        all.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, all);
    }
}

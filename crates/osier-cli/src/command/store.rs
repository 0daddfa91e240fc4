//! Store maintenance: `osier check`, `backup`, `restore` and `compact`.

use std::path::Path;

use osier_api::{Backup, BackupMade, CheckReport};
use osier_daemon::config::RELAY_KEY_FILE;
use serde_json::json;

use super::{Context, archive};
use crate::{
    exit::Exit,
    failure::{Failure, Result},
    progress, text,
};

pub(crate) fn check(context: &Context) -> Result {
    let node = context.connect()?;
    let out = context.out;
    let report: CheckReport = progress::during(out, "check", || node.post_slow("/v1/check", &()))?;
    let entries = report.entries;
    let topics = report.topics;
    let checked = format!("checked {entries} entries in {topics} topics");
    if report.faults.is_empty() {
        return out.print(
            &report,
            checked + ": every signature holds, every table agrees",
        );
    }
    let faults = report.faults.join("\nfault: ");
    out.print(&report, format!("{checked}\nfault: {faults}"))?;
    let what = format!("the store has {} faults", report.faults.len());
    Err(Failure::new(Exit::Store, what).hint("Restore a backup, or see docs/troubleshooting.md"))
}

pub(crate) fn backup(context: &Context, file: &Path) -> Result {
    let name = file.display();
    let out = context.out;
    if file.exists() {
        return Err(Failure::usage(format!("{name} already exists")).hint("Choose another name"));
    }
    // The node may have a different working directory.
    let path = std::path::absolute(file)
        .map_err(|error| Failure::other(format!("cannot resolve {name}")).because(error))?;
    let node = context.connect()?;
    let made: BackupMade = progress::during(out, "backup", || {
        node.post_slow("/v1/backup", &Backup { path })
    })?;
    let home = context.home();
    out.note(format!(
        "the backup contains no key: copy {} too, to keep this node's identity",
        home.key_path().display()
    ));
    let relay_key = home.dir().join(RELAY_KEY_FILE);
    if relay_key.exists() {
        out.note(format!(
            "copy {} as well: the relay's groups and members belong to it",
            relay_key.display()
        ));
    }
    out.print(&made, format!("wrote {} bytes to {name}", made.bytes))
}

pub(crate) fn restore(context: &Context, from: &Path, key: Option<&Path>, replace: bool) -> Result {
    let text = from.to_string_lossy();
    let relay_key = context.home().dir().join(RELAY_KEY_FILE);
    if context.config.relay.key.is_none() && !relay_key.exists() {
        context.out.note(format!(
            "if the relay had groups or members, copy its key back to {} before the node starts",
            relay_key.display()
        ));
    }
    if context.config.relay.groups {
        context.out.note(
            "members who were removed from a group since the backup can read it again, until another node brings the removal or an admin repeats it",
        );
    }
    match (text.contains("://") || from.is_dir(), key, replace) {
        (true, _, false) => archive::restore(context, &text, key),
        (false, None, _) => restore_backup(context, from, replace),
        (true, _, true) => Err(
            Failure::usage("--replace needs a backup file, not a bucket")
                .hint("Move a damaged store away, or restore into an empty data directory"),
        ),
        (false, Some(_), _) if !from.exists() => {
            Err(Failure::usage(format!("{text} does not exist")).hint("Check the bucket's path"))
        }
        (false, Some(_), _) => Err(Failure::usage(format!(
            "--key needs a bucket, and {text} is neither a URL nor a directory"
        ))),
    }
}

fn restore_backup(context: &Context, file: &Path, replace: bool) -> Result {
    let home = context.home();
    let out = context.out;
    let store = home.store_path();
    if !file.exists() {
        let what = format!("there is no file {}", file.display());
        return Err(Failure::new(Exit::NotFound, what).hint("Check the path"));
    }
    if !replace && store.exists() {
        let what = format!("{} already has a store", home.dir().display());
        return Err(Failure::usage(what).hint("With --replace it is kept beside the new one"));
    }
    let (restored, old) =
        progress::during(out, "restore", || home.restore_and_compare(file, replace))?;
    if let Some(before) = &restored.before {
        let comparison = if !old.is_readable {
            "Not all of it could be read, so whatever only this node had may be lost without further notice"
        } else if old.has_more {
            "It has more than the backup, so keep it until the node is complete again"
        } else {
            "Its topics have no entry that the backup lacks"
        };
        out.note(format!(
            "the old store is kept as {}. {comparison}",
            before.display()
        ));
    }
    if let Some(names) = text::list(old.further_topics.iter().map(|name| text::one_line(name))) {
        out.note(format!(
            "the backup lacks these topics or spaces, and the old store may have their only copy: {names}. Restore that store \
             instead, or keep it until they are back and complete. The node joins only the topics of its spaces by itself"
        ));
    }
    if !home.is_initialised() {
        out.note(format!(
            "there is no {}: copy it back now, or the node starts with a new identity",
            home.key_path().display()
        ));
    }
    out.note(format!(
        "verify the restored store with {}",
        context.command("check")
    ));
    out.note(recovery_note(context));
    let json = json!({ "bytes": restored.bytes, "store": store, "before": restored.before });
    let text = format!("restored {} bytes to {}", restored.bytes, store.display());
    out.print(&json, text)
}

/// Comes before a declaration, after which a write can fork what the replaced store has.
pub(super) fn advise_replaced_stores(context: &Context) {
    let stores = context.home().replaced_stores();
    if let Some(names) = text::list(stores.iter().map(|store| store.display())) {
        context.out.note(format!(
            "a store from before a restore may have entries that no other node has: {names}. Before you declare, stop the \
             node and put it back with {}, unless it is damaged or you have done so. Of several, take the first that \
             had more than its backup",
            context.command("restore FILE --replace")
        ));
    }
}

/// What follows a restore that may have lost entries.
pub(super) fn recovery_note(context: &Context) -> String {
    format!(
        "start the node, as its service or with {}. It asks the nodes that it knew for newer entries, and holds back \
         writes until it has them; {} names the next step. If this was the only \
         archive, let its members connect, and then run {}",
        context.run_command(),
        context.command("status"),
        context.command("topic declare-complete --all")
    )
}

pub(crate) fn compact(context: &Context) -> Result {
    let home = context.home();
    if !home.store_path().exists() {
        return Err(context.no_node("there is no node in"));
    }
    let size = progress::during(context.out, "compact", || home.compact())?;
    let json = json!({ "bytes_before": size.bytes_before, "bytes": size.bytes });
    let text = format!("{} bytes, {} before", size.bytes, size.bytes_before);
    context.out.print(&json, text)
}

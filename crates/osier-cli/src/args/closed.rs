//! Arguments of the `osier space` commands that only closed spaces have.

use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(crate) enum ClosedCommand {
    /// List the members, invites, topics and archives of a closed space
    Members {
        /// Space: name, id or id prefix
        space: String,
        /// Print the list again after each change
        #[arg(long)]
        follow: bool,
    },
    /// Print a link that admits new members to a closed space (admins)
    Invite {
        /// Space: name, id or id prefix
        space: String,
        /// How many people it admits
        #[arg(long, value_name = "N", default_value_t = 1)]
        uses: u32,
        /// How long it lasts, such as 90s, 30m, 12h or 7d [default: no limit]
        #[arg(long, value_name = "SPAN")]
        expires: Option<String>,
    },
    /// Say what an invite, a device link or a recovery link would do, without using it
    Preview {
        /// The link; `-` reads it from standard input
        link: String,
    },
    /// End an invite; those who have used it stay (admins)
    CloseInvite {
        /// Space: name, id or id prefix
        space: String,
        /// The invite's key or key prefix, or the link itself; `-` reads it from standard input
        invite: String,
    },
    /// Remove a member with all its devices, and close all invites (admins)
    RemoveMember {
        /// Space: name, id or id prefix
        space: String,
        /// Member: id or id prefix, also of any of its devices
        member: String,
        /// Leave open the invites that others have made; the person can come back with one
        #[arg(long)]
        keep_invites: bool,
        /// Also delete all that it has written, on every node; the member may be gone already
        #[arg(long)]
        retract: bool,
    },
    /// Make a member an admin, or an admin an ordinary member (owner)
    Role {
        /// Space: name, id or id prefix
        space: String,
        /// Member: id or id prefix, also of any of its devices
        member: String,
        /// The new role
        #[arg(value_parser = ["admin", "member"])]
        role: String,
    },
    /// Add a reader to a private topic, with its whole history (admins)
    Reader {
        /// Space: name, id or id prefix
        space: String,
        /// Topic: name, id or id prefix
        topic: String,
        /// Member: id or id prefix, also of any of its devices
        member: String,
        /// Take the reader off instead
        #[arg(long)]
        remove: bool,
    },
    /// Rename a topic of a closed space (admins)
    Rename {
        /// Space: name, id or id prefix
        space: String,
        /// Topic: name, id or id prefix
        topic: String,
        /// The new name
        name: String,
    },
    /// Print a link that adds one device of yours to a closed space, within ten minutes
    DeviceLink {
        /// Space: name, id or id prefix
        space: String,
    },
    /// Remove one of your other devices from a closed space
    RemoveDevice {
        /// Space: name, id or id prefix
        space: String,
        /// The device: node id or id prefix
        device: String,
    },
    /// Remove all your devices from a closed space, except this one and those named
    KeepDevices {
        /// Space: name, id or id prefix
        space: String,
        /// The other devices that stay: node id or id prefix
        devices: Vec<String>,
    },
    /// Print the link that adds a device of yours at any time; the owner's also moves the space
    RecoveryLink {
        /// Space: name, id or id prefix
        space: String,
        /// Erase it from this node, once you have saved it
        #[arg(long)]
        forget: bool,
        /// End this recovery link and print a new one; `-` reads it from standard input
        #[arg(long, value_name = "LINK", conflicts_with = "forget")]
        replace: Option<String>,
    },
    /// End your membership of a closed space, on all your devices; they keep what they have
    Quit {
        /// Space: name, id or id prefix
        space: String,
    },
    /// Print a token with which somebody can put closed spaces on this node
    ServerToken {
        /// How many spaces it is for
        #[arg(long, value_name = "N", default_value_t = 1)]
        spaces: u32,
        /// How long it can be used, such as 90s, 30m, 12h or 7d [default: no limit]
        #[arg(long, value_name = "SPAN")]
        expires: Option<String>,
        /// The bytes that the entries of its spaces may take together [default: no limit]
        #[arg(long, value_name = "BYTES")]
        bytes_max: Option<u64>,
    },
    /// List the server tokens that this node has issued, with their spaces and sizes
    Tokens,
    /// Limit the bytes that the spaces of a server token take on this node
    LimitToken {
        /// The token: id or id prefix, or the token itself; `-` reads it from standard input
        token: String,
        /// Beyond this, their new messages stay pending on the members' devices
        #[arg(required_unless_present = "none")]
        bytes: Option<u64>,
        /// Lift the limit
        #[arg(long, conflicts_with = "bytes")]
        none: bool,
    },
    /// Take no further space with a server token; those that it has brought stay
    WithdrawToken {
        /// The token: id or id prefix, or the token itself; `-` reads it from standard input
        token: String,
    },
    /// Have another node keep a copy of a closed space; it can read every topic (owner)
    AddArchive {
        /// Space: name, id or id prefix
        space: String,
        /// That node's server token; `-` reads it from standard input
        token: String,
    },
    /// Stop sending a closed space to an archive; it keeps what it has (owner)
    RemoveArchive {
        /// Space: name, id or id prefix
        space: String,
        /// The archive: node id or id prefix
        node: String,
    },
    /// Move a closed space to another server while both are running (owner)
    Move {
        /// Space: name, id or id prefix
        space: String,
        /// The new server's token; `-` reads it from standard input
        token: String,
        /// The owner's recovery link, unless this node still has it; `-` reads it from standard input
        #[arg(long, value_name = "LINK")]
        recovery_link: Option<String>,
    },
    /// Replace a server that is gone; what turns up later is still taken (owner)
    ReplaceServer {
        /// The owner's recovery link; `-` reads it from standard input
        recovery_link: String,
        /// The new server's token; `-` reads it from standard input
        token: String,
    },
    /// Make another member the owner of a closed space, for good (owner)
    HandOver {
        /// Space: name, id or id prefix
        space: String,
        /// The new owner, who must still have its own recovery link: id or id prefix
        member: String,
        /// Your recovery link, unless this node still has it; `-` reads it from standard input
        #[arg(long, value_name = "LINK")]
        recovery_link: Option<String>,
    },
    /// Decide about a removed device's messages that the server has set aside; `members` lists them (admins)
    Settle {
        /// Space: name, id or id prefix
        space: String,
        /// Topic: name, id or id prefix
        topic: String,
        /// Their author: node id or id prefix
        device: String,
        /// Show them to all readers, if there are still this many
        #[arg(long, value_name = "N", required_unless_present = "dismiss")]
        take: Option<u64>,
        /// Leave them aside and stop asking, if there are still this many
        #[arg(long, value_name = "N", conflicts_with = "take")]
        dismiss: Option<u64>,
    },
    /// Stop telling members that messages may have been lost with a server (owner)
    DismissLoss {
        /// Space: name, id or id prefix
        space: String,
    },
    /// Give a closed space of release 0.3.0 the present rules; nodes of that release then get nothing of it (owner)
    Upgrade {
        /// Space: name, id or id prefix
        space: String,
        /// The owner's recovery link, unless this node still has it; without one, those nodes still serve each other
        #[arg(long, value_name = "LINK")]
        recovery_link: Option<String>,
    },
    /// Go on without the changes that were lost with a server; repeat lost removals first
    AcceptLosses {
        /// Space: name, id or id prefix
        space: String,
        /// The owner's recovery link, to decide for all nodes and lift all suspensions; `-` reads it from standard input
        #[arg(long, value_name = "LINK")]
        recovery_link: Option<String>,
    },
}

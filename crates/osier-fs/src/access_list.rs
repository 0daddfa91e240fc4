//! Windows access control lists, in the Security Descriptor Definition Language.

/// Full access for the system, administrators and the owner, and nothing inherited from above.
pub(crate) const PRIVATE_FILE: &str = "D:P(A;;FA;;;SY)(A;;FA;;;BA)(A;;FA;;;OW)";

/// The same, passed on to everything that is created inside.
pub(crate) const PRIVATE_DIR: &str = "D:P(A;OICI;FA;;;SY)(A;OICI;FA;;;BA)(A;OICI;FA;;;OW)";

/// The groups Everyone, Authenticated Users and Users.
const ALL_USERS: [&str; 3] = ["WD", "AU", "BU"];

pub(crate) fn admits_all_users(list: &str) -> bool {
    // A file without a list is open to everyone.
    if !list.starts_with("D:") || list.contains("NO_ACCESS_CONTROL") {
        return true;
    }
    list.split(['(', ')']).any(|entry| {
        let fields: Vec<&str> = entry.split(';').collect();
        matches!(fields[..], ["A", _, _, _, _, account] if ALL_USERS.contains(&account))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_grant_to_all_users_exposes_a_file() {
        for (list, is_exposed) in [
            (PRIVATE_FILE, false),
            (PRIVATE_DIR, false),
            ("D:AI(A;ID;FA;;;SY)(A;ID;FA;;;S-1-5-21-1-2-3-1001)", false),
            ("D:(D;;FA;;;WD)", false),
            ("D:AI(A;ID;FA;;;SY)(A;ID;0x1200a9;;;BU)", true),
            ("D:(A;;FR;;;WD)(A;;FA;;;OW)", true),
            ("D:NO_ACCESS_CONTROL", true),
            ("", true),
        ] {
            assert_eq!(admits_all_users(list), is_exposed, "{list}");
        }
    }
}

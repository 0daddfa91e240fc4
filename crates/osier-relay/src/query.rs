//! Answers from stored events, and whether those answers are complete.
//!
//! | module | purpose |
//! | --- | --- |
//! | `scan` | runs `REQ`, `COUNT` and negentropy in bounded steps |
//! | `search` | starts the search index (NIP-50) |
//! | `memory_budget` | limits the records that negentropy sessions hold |
//! | `topics` | follows each topic's completion, on which `finish` depends, and its new entries |
//! | `suspension` | notices that the process was suspended, which outdates that completion |
//! | `unfinished` | the imports that any node has begun and not ended |
//! | `doubts` | says why there is no `finish` although the topics are complete |
//! | `withheld` | says what a node withholds because it lacks records |
//! | `stored` | reads for the relay's own use |
//! | `export` | the visibility rule for items read straight from the log |

pub(crate) mod doubts;
pub(crate) mod export;
pub(crate) mod memory_budget;
pub(crate) mod scan;
pub(crate) mod search;
pub(crate) mod stored;
pub(crate) mod suspension;
pub(crate) mod topics;
pub(crate) mod unfinished;
pub(crate) mod withheld;

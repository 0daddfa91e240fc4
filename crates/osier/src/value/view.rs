//! A live view on the values of one subject.

use std::sync::Arc;

use osier_core::{Away, NodeId, SubjectId};
use osier_session::{
    Mark, ValueQuery,
    limit::{QUERY_MEMBERS_MAX, SUBJECT_VALUES},
};
use osier_sync::{Scope, Unproven, Values, Wanted};

use super::Subject;
use crate::{
    error::{Error, Result},
    timeline::{Timeline, TimelineUpdate},
    topic::Topic,
};

/// Which values of a subject a [`ValueView`] shows. A bare subject selects up to 10,000, which the members share equally.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Selection {
    subject: Subject,
    members: Option<Vec<NodeId>>,
    upto: Option<Mark>,
    limit: u32,
}

/// A live view on the values of a subject. [`Topic::values`] opens one, and dropping it closes it.
#[derive(Debug)]
pub struct ValueView(Timeline);

/// A [`ValueView`] at one moment.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ValueUpdate {
    /// The selected values.
    pub values: Values,
    /// Why some may be missing or outdated. `None` if they are proven, which holds for an empty list too.
    pub unproven: Option<Unproven>,
    /// The archives that are out of reach. A proof leaves out what they took after their `since`.
    pub away: Vec<Away>,
    /// As [`TimelineStatus::withheld_labels`](crate::TimelineStatus::withheld_labels).
    pub withheld_labels: u64,
}

impl Selection {
    /// The values of all members.
    pub fn of(subject: impl Into<Subject>) -> Self {
        Self {
            subject: subject.into(),
            members: None,
            upto: None,
            limit: SUBJECT_VALUES.values,
        }
    }

    /// Only the values of these nodes, of which there may be 256.
    ///
    /// In a closed space, a device stands for its member, with all the devices that it has had or gets later.
    #[must_use]
    pub fn members(mut self, members: impl IntoIterator<Item = NodeId>) -> Self {
        self.members = Some(members.into_iter().collect());
        self
    }

    /// Only the newest `limit`, up to 10,000. With 0 they are only counted.
    #[must_use]
    pub const fn limit(mut self, limit: u32) -> Self {
        self.limit = limit;
        self
    }

    /// The page that begins at [`Values::older`] of the page before.
    #[must_use]
    pub const fn upto(mut self, mark: Mark) -> Self {
        self.upto = Some(mark);
        self
    }

    fn into_query(mut self) -> Result<ValueQuery> {
        if self.limit > SUBJECT_VALUES.values {
            return Err(Error::invalid(format!(
                "a page has at most {} values; ask for the next one with `upto`",
                SUBJECT_VALUES.values
            )));
        }
        if let Some(members) = &mut self.members {
            members.sort_unstable();
            members.dedup();
            if members.len() > QUERY_MEMBERS_MAX {
                return Err(Error::invalid(format!(
                    "a view names at most {QUERY_MEMBERS_MAX} members; open several, or name none to get all"
                )));
            }
        }
        Ok(ValueQuery {
            subject: self.subject.id()?,
            members: self.members,
            upto: self.upto,
            limit: self.limit,
        })
    }
}

impl<S: Into<Subject>> From<S> for Selection {
    fn from(subject: S) -> Self {
        Self::of(subject)
    }
}

impl Topic {
    /// Opens a view on the values of a subject. Its first update has what this node holds, and does not wait
    /// for the network. A node that lacks part of the history asks the archives for just these values.
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let dir = tempfile::tempdir()?;
    /// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
    /// # let topic = node.create_topic("chat").await?;
    /// use osier::Selection;
    ///
    /// topic.set("profile", "name", "the first member").await?;
    ///
    /// let view = topic.values(Selection::of("profile").members([node.id()])).await?;
    /// let update = view.loaded().await?;
    /// assert!(update.is_proven());
    /// assert_eq!(update.values.list[0].text(), Some("the first member"));
    /// # node.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If the selection is beyond its limits, and as for [`Topic::timeline`].
    pub async fn values(&self, selection: impl Into<Selection>) -> Result<ValueView> {
        let scope = Scope::Values(Arc::new(selection.into().into_query()?));
        let wanted = Wanted::without_messages(scope);
        Ok(ValueView(self.timeline_without_messages(wanted).await?))
    }

    pub(super) async fn values_of_member(
        &self,
        subject: SubjectId,
        device: NodeId,
    ) -> Result<ValueView> {
        let query = ValueQuery {
            subject,
            members: Some(vec![device]),
            upto: None,
            limit: SUBJECT_VALUES.values,
        };
        let wanted = Wanted {
            is_lookup: true,
            ..Wanted::without_messages(Scope::Values(Arc::new(query)))
        };
        Ok(ValueView(self.timeline_without_messages(wanted).await?))
    }
}

impl ValueView {
    /// Waits for a change, and returns all selected values. A slow reader skips the states between.
    ///
    /// Returns `None` once the topic is left or the node is shut down. Cancel-safe.
    pub async fn next(&mut self) -> Option<Result<ValueUpdate>> {
        Some(self.0.next().await?.map(ValueUpdate::new))
    }

    /// Waits until the values are proven, or the node has found that it cannot prove them now.
    /// [`ValueView::next`] still delivers that update.
    ///
    /// # Errors
    /// If the view has ended.
    pub async fn loaded(&self) -> Result<ValueUpdate> {
        self.0.loaded().await.map(ValueUpdate::new)
    }
}

impl ValueUpdate {
    fn new(update: TimelineUpdate) -> Self {
        Self {
            values: update.values,
            unproven: update.status.unproven,
            away: update.status.away,
            withheld_labels: update.status.withheld_labels,
        }
    }

    /// Whether the values reflect every write that a trusted archive has.
    pub const fn is_proven(&self) -> bool {
        self.unproven.is_none()
    }

    /// Whether the node is still asking. This is the time for a spinner.
    pub const fn is_loading(&self) -> bool {
        matches!(self.unproven, Some(Unproven::Waiting(_)))
    }
}

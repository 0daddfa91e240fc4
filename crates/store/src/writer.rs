//! Who may write in a granted topic, as far as the owner's words are known (`ENT-40`): a row for
//! each node that the owner has spoken of.

use osier_core::{
    Control, EntryHash, Leave, NodeId, RevocationPoint, Seq, Ticket, TopicId, Writing,
};
use redb::ReadableTable;

use crate::{
    control::ControlRow,
    error::{Cause, StoreError},
    key::{self, TopicNo},
    row::RowReader,
    schema::{ReadTables, Tables, WRITER_BYTES},
    store::Store,
    topic,
};

/// A place in a chain.
type Place = (u64, EntryHash);

/// What the owner's last word on a node says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct AccessRow {
    /// Where the word stands in the owner's chain: of two on one node the later counts.
    pub(crate) record: Place,
    /// How much of the chain a revocation leaves is known; none for a grant.
    pub(crate) revoked: Option<RevocationPoint>,
    /// The latest entry of the node that did not count when it came, or no longer: the node itself
    /// goes on after it when it is granted again, so as not to fork. Zero for none.
    pub(crate) last_withheld: Place,
}

impl AccessRow {
    pub(crate) fn encode(&self) -> [u8; WRITER_BYTES] {
        let next = self
            .revoked
            .map_or((0, EntryHash::MIN), |revoked| revoked.next());
        let mut out = Vec::with_capacity(WRITER_BYTES);
        out.push(u8::from(self.revoked.is_none()));
        for (seq, hash) in [self.record, next, self.last_withheld] {
            out.extend_from_slice(&seq.to_be_bytes());
            out.extend_from_slice(hash.as_bytes());
        }
        out.try_into().expect("the fields fill the row")
    }

    pub(crate) fn decode(bytes: &[u8; WRITER_BYTES]) -> Result<Self, Cause> {
        const WHAT: &str = "writer row";
        let mut row = RowReader::new(WHAT, bytes);
        let granted = row.byte()?;
        let record = (row.u64()?, row.hash()?);
        let (seq, hash) = (row.u64()?, row.hash()?);
        let last_withheld = (row.u64()?, row.hash()?);
        row.end()?;
        if granted > 1 || granted == 1 && (seq, hash) != (0, EntryHash::MIN) {
            return Err(Cause::damaged(WHAT));
        }
        let revoked = (granted == 0).then(|| RevocationPoint::from_parts(seq, hash));
        Ok(Self {
            record,
            revoked,
            last_withheld,
        })
    }

    /// Takes in a word; whether it is later than what was known.
    fn apply_control(&mut self, record: Place, leave: Leave) -> bool {
        let later = self.record < record;
        if later {
            self.record = record;
            self.revoked = match leave {
                Leave::All => None,
                Leave::UpTo(last) => Some(RevocationPoint::new(last)),
            };
        }
        later
    }
}

/// The owner of a granted topic; none for an open one. It follows from the topic's ticket, which
/// the topic's id binds.
pub(crate) fn owner(
    table: &impl ReadableTable<&'static [u8; 4], &'static [u8]>,
    no: TopicNo,
) -> Result<Option<NodeId>, Cause> {
    let Some(record) = topic::record(table, no)? else {
        return Ok(None);
    };
    let text = std::str::from_utf8(&record.ticket).ok();
    let ticket = text.and_then(|text| text.parse::<Ticket>().ok());
    let granted = ticket.filter(|ticket| ticket.writing() == Writing::Granted);
    Ok(granted.map(|ticket| ticket.owner()))
}

pub(crate) fn read(
    table: &impl ReadableTable<&'static [u8; 36], &'static [u8; WRITER_BYTES]>,
    no: TopicNo,
    node: &NodeId,
) -> Result<Option<AccessRow>, Cause> {
    let row = table.get(&key::node(no, node))?;
    row.map(|row| AccessRow::decode(row.value())).transpose()
}

pub(crate) fn write(
    tables: &mut Tables<'_>,
    no: TopicNo,
    node: &NodeId,
    writer: &AccessRow,
) -> Result<(), Cause> {
    tables
        .writer
        .insert(&key::node(no, node), &writer.encode())?;
    Ok(())
}

/// Takes in a word of the owner; whom it changes something for.
pub(crate) fn apply_control(
    tables: &mut Tables<'_>,
    no: TopicNo,
    row: &ControlRow,
) -> Result<Option<NodeId>, Cause> {
    let said = Control::parse(&row.bytes).ok();
    let Some((node, leave)) = said.and_then(|control| control.leave()) else {
        return Ok(None);
    };
    let unreplicated = AccessRow {
        record: (0, EntryHash::MIN),
        revoked: Some(RevocationPoint::new(None)),
        last_withheld: (0, EntryHash::MIN),
    };
    let mut writer = read(&tables.writer, no, &node)?.unwrap_or(unreplicated);
    let later = writer.apply_control((row.seq.get(), row.hash), leave);
    if later {
        write(tables, no, &node, &writer)?;
    }
    Ok(later.then_some(node))
}

impl Store {
    /// The latest entry of a node that a revocation in a granted topic has cut off, as far as it
    /// was seen here: the node's own chain goes on after it, or it would fork.
    ///
    /// # Errors
    /// Our disk is at fault.
    pub fn cut_off_tip(
        &self,
        topic: TopicId,
        node: NodeId,
    ) -> Result<Option<(Seq, EntryHash)>, StoreError> {
        self.read("read who may write in", |txn| {
            let tables = ReadTables::open(txn)?;
            let Some(no) = topic::number(&tables.topic_number, &topic)? else {
                return Ok(None);
            };
            let last_withheld = read(&tables.writer, no, &node)?.map(|writer| writer.last_withheld);
            Ok(last_withheld.and_then(|(seq, hash)| Some((Seq::new(seq)?, hash))))
        })
    }
}

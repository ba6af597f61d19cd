//! Compares the clock of a host with that of this machine.

use jiff::Timestamp;
use mesoform_transport::Connection;

/// A smaller difference, in seconds, is not worth a message.
const MIN_OFFSET: u64 = 2;

/// By how many seconds the host's clock is at least ahead (negative: behind). `None` if it is right, or not known.
pub(crate) async fn offset(connection: &Connection) -> Option<i64> {
    let before = Timestamp::now().as_second();
    let output = connection.exec_as_root("date +%s", b"").await.ok()?;
    let (time, after) = (output.text().trim().parse::<i64>().ok()?, Timestamp::now().as_second());
    let offset = time.saturating_sub(time.max(before).min(after));
    (offset.unsigned_abs() >= MIN_OFFSET).then_some(offset)
}

pub(crate) fn describe(offset: i64) -> String {
    let direction = if offset < 0 { "behind" } else { "ahead of" };
    format!("its clock is {} s {direction} the clock of this machine", offset.unsigned_abs())
}

/// What a [`super::FaultyServer`] does wrong. "Sometimes" means at a fixed interval of requests or
/// events.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServerFault {
    /// No fault, to verify that the checkers find no violations in a correct server.
    Nothing,
    /// Sometimes returns an old state of a key.
    StaleRead,
    /// Like [`Self::StaleRead`], but with the current revision in the header.
    StaleReadWithFreshHeader,
    /// Sometimes acknowledges a put without executing it.
    LostWrite,
    /// Sometimes executes a put twice.
    DoubledWrite,
    /// Sometimes returns an error for an executed put.
    FailedWriteIsApplied,
    /// Ignores the conditions of transactions.
    IgnoredConditions,
    /// Sometimes omits an event.
    SkippedEvent,
    /// Sometimes repeats an event.
    DoubledEvent,
    /// Sometimes swaps two watch responses.
    SwappedResponses,
    /// Sends the events of a transaction in several responses.
    SplitRevision,
    /// Starts watches one revision too late.
    LateStart,
    /// Omits previous values.
    NoPrevious,
    /// Sends progress notifications before the events.
    EarlyProgress,
    /// Leases expire after half of their time to live.
    EarlyExpiry,
    /// Leases never expire.
    NoExpiry,
    /// Leases expire early, and the conditions of transactions are ignored: deposed leaders can write.
    NoFence,
}

//! The rules by which a history is judged. `tests/README.md` explains them.

use jiff::Timestamp;
use std::fmt;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rule {
    FileDecides,
    FailureLeavesNoTrace,
    ConfirmedDataStays,
    ServedKeepsServing,
    ClosedStaysClosed,
    RestoreEqualsOriginal,
    Heals,
    TellsTheTruth,
    GroupJoins,
    StrangersStayOut,
}

#[derive(Debug, Clone)]
pub struct Violation {
    pub rule: Rule,
    pub evidence: String,
    /// When the test noticed it, for comparison with the logs of the hosts.
    pub found_at: Timestamp,
}

impl Rule {
    pub fn broken(self, evidence: impl Into<String>) -> Violation {
        Violation { rule: self, evidence: evidence.into(), found_at: Timestamp::now() }
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::FileDecides => "rule 1, the file decides",
            Self::FailureLeavesNoTrace => "rule 2, a failure leaves no trace",
            Self::ConfirmedDataStays => "rule 3, what was confirmed stays",
            Self::ServedKeepsServing => "rule 4, what served keeps serving",
            Self::ClosedStaysClosed => "rule 4, what was closed stays closed",
            Self::RestoreEqualsOriginal => "rule 5, a restored cluster equals its original",
            Self::Heals => "rule 6, it heals",
            Self::TellsTheTruth => "rule 7, it tells the truth",
            Self::GroupJoins => "rule 8, a machine of the group is an agent like any other",
            Self::StrangersStayOut => "rule 9, other machines stay out",
        })
    }
}

pub fn describe(violations: &[Violation]) -> String {
    violations
        .iter()
        .map(|Violation { rule, evidence, found_at }| {
            format!("== BROKEN at {found_at:.3}: {rule}\n{}\n", evidence.trim_end())
        })
        .collect()
}

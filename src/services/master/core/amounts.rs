use mesoform_mesos::Resources;
use std::collections::BTreeMap;

/// The sum of each scalar resource over many agents, in thousandths of its unit. Used to compute
/// dominant shares.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Amounts(BTreeMap<String, u64>);

impl Amounts {
    pub fn add(&mut self, resources: &Resources) {
        for (name, milli) in resources.scalars() {
            match self.0.get_mut(name) {
                Some(sum) => *sum = sum.saturating_add(milli),
                None => drop(self.0.insert(name.to_owned(), milli)),
            }
        }
    }

    pub fn subtract(&mut self, resources: &Resources) {
        for (name, milli) in resources.scalars() {
            if let Some(sum) = self.0.get_mut(name) {
                *sum = sum.saturating_sub(milli);
            }
        }
    }

    /// The amounts other than 0.
    pub fn iter(&self) -> impl Iterator<Item = (&str, u64)> {
        self.0.iter().map(|(name, milli)| (name.as_str(), *milli)).filter(|(_, milli)| *milli > 0)
    }

    pub fn milli(&self, name: &str) -> u64 {
        self.0.get(name).copied().unwrap_or(0)
    }

    /// The highest share of any resource in `total`, in billionths.
    pub fn dominant_share(&self, total: &Self) -> u64 {
        let share = |(name, milli): (&String, &u64)| {
            let total_amount = u128::from(total.milli(name).max(1));
            u64::try_from(u128::from(*milli) * 1_000_000_000 / total_amount).unwrap_or(u64::MAX)
        };
        self.0.iter().map(share).max().unwrap_or(0)
    }
}

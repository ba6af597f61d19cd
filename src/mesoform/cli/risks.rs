use clap::Args;
use clap::builder::PossibleValuesParser;
use mesoform_api::risks::RiskKind;

#[derive(Debug, Clone, Default, Args)]
pub struct RiskOptions {
    /// Accept this kind of risk; the refusal names it
    #[arg(long, value_name = "KIND", value_delimiter = ',', value_parser = kinds(), hide_possible_values = true)]
    pub allow: Vec<String>,
}

fn kinds() -> PossibleValuesParser {
    RiskKind::ALL.iter().map(|kind| kind.as_str()).into()
}

//! Parses sizes.

/// Parses a size such as `2G`, `.5G`, `10MB` or `512` into bytes.
pub fn bytes(text: &str) -> Option<u64> {
    let text = text.trim();
    let text = text.strip_suffix('B').unwrap_or(text);
    let powers_of_two = [('K', 10), ('M', 20), ('G', 30), ('T', 40)];
    let mut units = powers_of_two.into_iter();
    let with_unit = units.find_map(|(letter, power)| Some((text.strip_suffix(letter)?, power)));
    let (digits, power) = with_unit.unwrap_or((text, 0));
    let number: f64 = digits.parse().ok()?;
    let bytes = number * 2_f64.powi(power);
    (bytes.is_finite() && (0.0..9e18).contains(&bytes)).then_some(bytes as u64)
}

#[cfg(test)]
mod tests {
    use super::bytes;

    #[test]
    fn units_are_powers_of_two() {
        let all = ["512", "1K", "10M", ".5G", "2GB", "1T", "x", "-1", "1KK", "1MK"].map(bytes);
        let wanted = [
            Some(512),
            Some(1024),
            Some(10 << 20),
            Some(1 << 29),
            Some(2 << 30),
            Some(1 << 40),
            None,
            None,
            None,
            None,
        ];
        assert_eq!(all, wanted);
    }
}

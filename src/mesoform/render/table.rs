/// A table whose columns fit their content. The last column gets the remaining width.
#[derive(Debug)]
pub struct Table {
    header: Vec<&'static str>,
    rows: Vec<Vec<String>>,
}

const GAP: &str = "  ";
/// Minimum width of a shortened column.
const MIN_WIDTH: usize = 6;

impl Table {
    pub fn new(header: &[&'static str]) -> Self {
        Self { header: header.to_vec(), rows: Vec::new() }
    }

    /// Adds a row. Removes control sequences from the cells, since they contain text from hosts.
    pub fn row(&mut self, cells: Vec<String>) {
        self.rows.push(cells.iter().map(|cell| super::text::one_line(cell)).collect());
    }

    /// Formats the table. With a `limit` (in characters), shortens the last column first, then the
    /// widest ones.
    pub fn text(&self, limit: Option<usize>) -> String {
        let mut widths = self.widths();
        let column_count = limit.map_or(widths.len(), |limit| narrow_columns(&mut widths, limit));
        let header: Vec<String> = self.header.iter().map(|&title| title.to_owned()).collect();
        std::iter::once(&header)
            .chain(&self.rows)
            .map(|cells| {
                let last = widths.len().saturating_sub(1);
                let fit = |(i, cell): (usize, &String)| match widths.get(i) {
                    Some(width) if i < last => format!("{:<width$}", truncate(cell, Some(*width))),
                    _ => cell.clone(),
                };
                let padded = cells.iter().take(column_count).enumerate().map(fit);
                let line = padded.collect::<Vec<_>>().join(GAP);
                format!("{}\n", truncate(line.trim_end(), limit))
            })
            .collect()
    }

    fn widths(&self) -> Vec<usize> {
        let width = |column: usize| {
            let cells = self.rows.iter().filter_map(|row| row.get(column));
            let widest = cells.map(|cell| cell.chars().count()).max().unwrap_or_default();
            widest.max(self.header.get(column).map_or(0, |h| h.len()))
        };
        (0..self.header.len()).map(width).collect()
    }
}

/// Reduces the `widths` of the widest columns, except the last, until the table fits into `limit` characters. Returns
/// how many columns to show, since there may be no space for the last one.
fn narrow_columns(widths: &mut [usize], limit: usize) -> usize {
    let count = widths.len();
    let Some((last, columns)) = widths.split_last_mut() else { return count };
    let gaps = GAP.len() * columns.len().saturating_sub(1);
    while columns.iter().sum::<usize>() + gaps > limit {
        match columns.iter_mut().max() {
            Some(widest) if *widest > MIN_WIDTH => *widest -= 1,
            _ => break,
        }
    }
    let used = columns.iter().sum::<usize>() + gaps + GAP.len();
    if used + MIN_WIDTH.min(*last) > limit { count - 1 } else { count }
}

fn truncate(line: &str, limit: Option<usize>) -> String {
    match limit {
        Some(limit) if line.chars().count() > limit => {
            let kept: String = line.chars().take(limit.saturating_sub(1)).collect();
            format!("{}…", kept.trim_end())
        }
        _ => line.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table() -> Table {
        let mut table = Table::new(&["HOST", "STATUS"]);
        table.row(vec!["m1".into(), "waiting for\nm2 and\x1b[2J m3".into()]);
        table.row(vec!["longer-name".into(), String::new()]);
        table
    }

    #[test]
    fn columns_are_aligned() {
        insta::assert_snapshot!(table().text(None), @r"
        HOST         STATUS
        m1           waiting for m2 and[2J m3
        longer-name
        ");
    }

    #[test]
    fn narrow_terminal_shortens_last_column() {
        insta::assert_snapshot!(table().text(Some(24)), @r"
        HOST         STATUS
        m1           waiting fo…
        longer-name
        ");
        assert_eq!(table().text(Some(0)).lines().count(), 3);
    }

    #[test]
    fn very_narrow_terminal_shortens_all_columns() {
        let mut table = Table::new(&["HOST", "SERVICE", "STATE", "STATUS"]);
        let cells = ["node1.rack7.example.org", "quorum", "active", "leads"];
        table.row(cells.map(str::to_owned).to_vec());
        insta::assert_snapshot!(table.text(Some(30)), @r"
        HOST           SERVICE  STATE
        node1.rack7.…  quorum   active
        ");
    }
}

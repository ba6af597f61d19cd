//! Runs the commands of `docs/apps/postgres-ha.md`.

use super::{REPOSITORY, shell};
use mesoform_tests::Rig;
use std::fs;

pub struct Page<'a> {
    rig: &'a Rig,
    /// The sections with code that the story has not followed yet.
    pub sections: Vec<String>,
}

impl<'a> Page<'a> {
    pub fn read(rig: &'a Rig) -> Self {
        let text = fs::read_to_string(format!("{REPOSITORY}/docs/apps/postgres-ha.md")).unwrap();
        let sections = text.split("\n## ").filter(|section| section.contains("```"));
        Self { rig, sections: sections.map(str::to_owned).collect() }
    }

    pub fn replace(&mut self, example: &str, value: &str) {
        for section in &mut self.sections {
            *section = section.replace(example, value);
        }
    }

    /// Runs the `console` blocks of a section, and expects the output that they show. Appends each
    /// other block to the file that its first line names. Returns the output.
    pub fn follow(&mut self, heading: &str) -> String {
        let index = self.sections.iter().position(|section| section.starts_with(heading));
        let section = self.sections.remove(index.expect("the page has this heading"));
        let exports = format!(
            "export AWS_ACCESS_KEY_ID=operator AWS_SECRET_ACCESS_KEY=right AWS_REGION=us-east-1 \
             AWS_ENDPOINT_URL=http://{}:8333",
            self.rig.operator_address()
        );
        let mut printed = String::new();
        for block in section.split("```").skip(1).step_by(2) {
            let (language, content) = block.split_once('\n').unwrap();
            if language != "console" {
                let name = content.lines().next().unwrap().trim_start_matches("# ");
                let file = self.rig.dir().join(name);
                fs::write(&file, fs::read_to_string(&file).unwrap() + content).unwrap();
            }
            for step in block.split("\n$ ").skip(1) {
                let (command, output) = step.split_once('\n').unwrap_or((step, ""));
                let run = shell(self.rig, &format!("{exports}\n{command}")).expect_success();
                assert!(output.lines().all(|line| run.has_output(line)), "no {output:?} in\n{run}");
                printed += &run.stdout;
            }
        }
        self.rig.log(heading);
        printed
    }
}

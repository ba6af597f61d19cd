/// Options of `ssh` that have an argument (`getopt` in ssh.c).
const WITH_ARGUMENT: &str = "BbcDEeFIiJLlmOopPQRSWw";

/// Command-line arguments of `ssh`. `-4` and `-6` become the option `AddressFamily`.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct SshArguments {
    /// Letter and argument of each option.
    pub options: Vec<(char, String)>,
    /// The other options without an argument.
    pub flags: Vec<char>,
    /// The positional arguments: the host, followed by the remote command, if any.
    pub words: Vec<String>,
}

impl SshArguments {
    /// Returns `None` if the argument of the last option is missing.
    pub fn parse(arguments: impl IntoIterator<Item = String>) -> Option<Self> {
        let mut parsed = Self::default();
        let mut arguments = arguments.into_iter();
        while let Some(argument) = arguments.next() {
            let Some(letters) = argument.strip_prefix('-').filter(|letters| *letters != "-") else {
                if argument != "--" {
                    parsed.words.push(argument);
                }
                continue;
            };
            for (at, letter) in letters.char_indices() {
                match letter {
                    '4' => parsed.options.push(('o', "AddressFamily=inet".to_owned())),
                    '6' => parsed.options.push(('o', "AddressFamily=inet6".to_owned())),
                    option if WITH_ARGUMENT.contains(option) => {
                        let attached = letters.get(at + 1..).unwrap_or_default().to_owned();
                        let value = if attached.is_empty() { arguments.next()? } else { attached };
                        parsed.options.push((option, value));
                        break;
                    }
                    flag => parsed.flags.push(flag),
                }
            }
        }
        Some(parsed)
    }
}

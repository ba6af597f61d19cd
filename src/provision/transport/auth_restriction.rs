//! Recognises messages that say why a non-interactive login or root shell is impossible, for
//! example because of an expired password.

/// A condition of a host or an account that blocks a non-interactive login or root shell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AuthRestriction {
    PasswordExpired,
    AccountExpired,
    /// `requiretty` in sudoers.
    TerminalRequired,
    /// A one-time code after the password.
    SecondFactor,
}

/// Messages of PAM modules, sshd, sudo, su and doas, in lower case.
const MESSAGES: [(AuthRestriction, &[&str]); 4] = [
    (
        AuthRestriction::PasswordExpired,
        &[
            "required to change your password",
            "password change required",
            "password has expired",
            "password is expired",
            "password expired",
            "must change your password",
            "authentication token is no longer valid",
            "authentication token expired",
            "current password:",
            "(current) unix password:",
            "new password:",
        ],
    ),
    (
        AuthRestriction::AccountExpired,
        &["account has expired", "account expired", "is your account locked"],
    ),
    (AuthRestriction::TerminalRequired, &["must have a tty"]),
    (
        AuthRestriction::SecondFactor,
        &[
            "verification code",
            "authentication code",
            "one-time password",
            "passcode",
            "otp:",
            "token:",
            "two-factor",
            "yubikey",
        ],
    ),
];

impl AuthRestriction {
    /// The first restriction in `MESSAGES` that the text mentions.
    pub fn find(text: &str) -> Option<Self> {
        let text = text.to_lowercase();
        let is_in = |(_, messages): &&(Self, &[&str])| {
            messages.iter().any(|message| text.contains(message))
        };
        MESSAGES.iter().find(is_in).map(|(restriction, _)| *restriction)
    }

    /// What the operator can do about the restriction. `program` is the program that reported it:
    /// `ssh` for a login, or else sudo, su or doas.
    pub fn remedy(self, program: &str, user: &str) -> String {
        // `su` checks the account of root, while the other programs check the calling user's.
        let owner = if program == "su" { "root" } else { user };
        match self {
            Self::PasswordExpired if program == "su" => {
                format!("log in as {user} with `ssh -t`, run `su`, and change the password of root")
            }
            Self::PasswordExpired => {
                format!("log in as {user} with `ssh -t`, and change the password")
            }
            Self::AccountExpired => {
                format!("extend the account on the host (`chage -E -1 {owner}`)")
            }
            Self::TerminalRequired => format!(
                "install util-linux's `script` on the host, or add `Defaults:{user} !requiretty` to its sudoers"
            ),
            Self::SecondFactor if program == "ssh" => {
                format!("exempt {user} from the second factor in /etc/pam.d/sshd on the host")
            }
            Self::SecondFactor => format!(
                "exempt {user} from the second factor in /etc/pam.d/{program} on the host, or allow {user} to become \
                 root without a password"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The strings were recorded on Debian 12.
    #[test]
    fn messages_of_programs_are_recognised() {
        for (text, restriction) in [
            (
                "You are required to change your password immediately (administrator enforced).",
                Some(AuthRestriction::PasswordExpired),
            ),
            (
                "WARNING: Your password has expired.\nPassword change required but no TTY available.",
                Some(AuthRestriction::PasswordExpired),
            ),
            (
                "sudo: Account or password is expired, reset your password and try again",
                Some(AuthRestriction::PasswordExpired),
            ),
            (
                "Your account has expired; please contact your system administrator.",
                Some(AuthRestriction::AccountExpired),
            ),
            (
                "sudo: sorry, you must have a tty to run sudo",
                Some(AuthRestriction::TerminalRequired),
            ),
            ("Password: Verification code: ", Some(AuthRestriction::SecondFactor)),
            ("su: Authentication failure", None),
            ("Password: ", None),
        ] {
            assert_eq!(AuthRestriction::find(text), restriction, "{text}");
        }
    }

    #[test]
    fn second_factor_of_a_login_is_configured_for_sshd() {
        let remedy = AuthRestriction::SecondFactor.remedy("ssh", "ann");
        assert_eq!(remedy, "exempt ann from the second factor in /etc/pam.d/sshd on the host");
    }
}

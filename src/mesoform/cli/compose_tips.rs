//! What to use instead of the commands and options of Docker Compose that mesoform does not have.

/// Commands, and their replacements.
const COMMANDS: &[(&str, &str)] = &[
    (
        "attach",
        "`mesoform compose logs -f web` follows the output; `mesoform compose exec web sh` opens a shell",
    ),
    ("bridge", "`mesoform app convert compose.yaml` prints the project as Marathon's definitions"),
    ("commit export", "`mesoform compose cp web:/path .` copies files out of an instance"),
    ("convert", "`mesoform compose config` prints the merged files"),
    (
        "create",
        "`mesoform compose up -d` creates and starts the services; with --dry-run, it shows what it would do",
    ),
    ("events", "`mesoform app events` prints the events"),
    ("images", "`mesoform compose ps` shows the image of each service"),
    (
        "kill pause",
        "`mesoform compose stop` stops services; `mesoform compose restart` replaces their instances",
    ),
    (
        "port",
        "`mesoform compose ps` shows the public addresses; `mesoform compose forward db 5432` reaches a private port",
    ),
    (
        "publish push",
        "`mesoform compose up -d` sends the images that it builds to the cluster, which needs no registry",
    ),
    ("rm", "`mesoform compose down web` removes a service"),
    (
        "top",
        "`mesoform compose exec web ps` lists the processes; `mesoform compose stats` shows their use",
    ),
    ("unpause", "`mesoform compose start` starts stopped services"),
    ("version", "`mesoform --version` prints the version"),
    ("volumes", "`mesoform volume list` lists the volumes"),
    ("wait", "`mesoform compose run web` waits for a command, and has its exit code"),
    ("watch", "run `mesoform compose up -d` after each change"),
];

pub const DRY_RUN: &str = "only `mesoform compose up --dry-run` has a dry run; `stop` and `down` show what they would do, and ask";
const BEFORE_COMMAND: &str =
    "this option comes before the command, as in `mesoform compose -f prod.yaml -p shop up -d`";

/// The commands (`*`: any, and `compose` itself), their options, and the replacement. The first match counts.
const OPTIONS: &[(&str, &str, &str)] = &[
    (
        "up",
        "--abort-on-container-exit --abort-on-container-failure --exit-code-from",
        "one ended instance must not stop a cluster's services; `mesoform compose run tests` has the exit code of a command",
    ),
    (
        "up",
        "-V --renew-anon-volumes",
        "a deployment deletes no data; `mesoform compose down --delete-volumes web` deletes the volumes of a service",
    ),
    (
        "up",
        "--attach --attach-dependencies --no-attach --menu",
        "deploy with `mesoform compose up -d`, and follow services with `mesoform compose logs -f web`",
    ),
    ("up", "--always-recreate-deps", "name the dependencies, too, and add --force-recreate"),
    (
        "up",
        "--no-recreate",
        "`mesoform compose start` starts services without applying changes of the files",
    ),
    (
        "up",
        "--no-start",
        "`mesoform compose up -d --scale web=0` deploys a service without instances",
    ),
    ("up", "-w --watch", "run `mesoform compose up -d` after each change"),
    ("up", "--pull", "use `--pull always`, or set `pull_policy` in the file"),
    (
        "up down stop restart",
        "-t --timeout",
        "set `stop_grace_period` in the file; --wait-timeout limits how long `up` waits",
    ),
    ("down", "--rmi", "`mesoform image prune` deletes the stored images that no service uses"),
    (
        "ps",
        "--orphans",
        "leave it out: orphans are always listed. Name services to list only these",
    ),
    (
        "ps",
        "--status",
        "instances are never paused; `mesoform compose ps --all` also lists stopped services",
    ),
    ("ps stats", "--format", "use `--format json`, and select the fields with jq"),
    ("stats", "-a --all", "stopped services use nothing; `mesoform compose ps --all` lists them"),
    ("exec", "-d --detach", "`mesoform compose run -d web task` runs a command in the background"),
    ("exec", "--privileged", "use `-u root`, or set `privileged` or `cap_add` in the file"),
    (
        "run",
        "-i --interactive -t --tty",
        "a command of `run` gets no input; leave the option out, or use `mesoform compose exec web sh`",
    ),
    (
        "run",
        "--build --pull --quiet-build --quiet-pull --remove-orphans",
        "`run` uses the deployed version; first deploy the service with `mesoform compose up -d web`",
    ),
    (
        "run",
        "--cap-add --cap-drop -l --label --name --use-aliases -v --volume",
        "give the file a service with these settings and `x-mesoform: {once: true}`; `mesoform compose cp dump.sql db:/tmp` sends a file",
    ),
    (
        "run",
        "-p --publish -P --service-ports",
        "a command has no ports; `mesoform compose forward web 8000` reaches the port of a service",
    ),
    ("run", "--env-from-file", "pass each variable with -e, or set `env_file` in the file"),
    ("run", "-q --quiet", "redirect the output to /dev/null"),
    (
        "pull",
        "--policy",
        "`pull` always asks the registry; `mesoform compose up -d` pulls what is missing",
    ),
    (
        "build",
        "--build-arg --ssh",
        "`up` builds again, so set `args` or `ssh` under `build` in the file; `args: [NAME]` takes the value from the environment",
    ),
    (
        "build",
        "--push",
        "`mesoform compose up -d` sends the images to the cluster; `docker compose build --push` sends them to a registry",
    ),
    (
        "build",
        "--builder --check -m --memory --print --provenance --sbom",
        "build with `docker compose build`, and deploy these images with `mesoform compose up -d --no-build`",
    ),
    (
        "cp",
        "--all",
        "commands of `run` keep no files; let them write to a volume, and copy from its service",
    ),
    ("cp", "-L --follow-link", "name the target of the link"),
    ("config", "-o --output", "redirect the output, as in `mesoform compose config` > merged.yaml"),
    (
        "config",
        "--lock-image-digests --resolve-image-digests",
        "the cluster remembers the digests; `mesoform app show shop` lists them",
    ),
    (
        "config",
        "--environment --hash --models --networks --no-consistency --no-env-resolution --no-interpolate \
                --no-normalize --no-path-resolution --variables",
        "use `docker compose config` for this; it reads the same files, and needs no engine",
    ),
    ("*", "--dry-run", DRY_RUN),
    (
        "*",
        "--all-resources --compatibility",
        "leave it out: `deploy` takes effect, and unused volumes and networks are not created",
    ),
    (
        "*",
        "--parallel",
        "leave it out: images are built one at a time, and services start in the order of `depends_on`",
    ),
    ("*", "--progress", "use `--progress plain`, and redirect the output"),
    (
        "*",
        "-f --file -p --project-name --profile --env-file --project-directory --ansi",
        BEFORE_COMMAND,
    ),
];

fn has(list: &str, word: &str) -> bool {
    list.split_whitespace().any(|entry| entry == word)
}

pub fn for_command(word: &str) -> Option<&'static str> {
    COMMANDS.iter().find(|(names, _)| has(names, word)).map(|(_, tip)| *tip)
}

pub fn for_option(command: &str, option: &str) -> Option<&'static str> {
    let matches = |(commands, options, _): &&(&str, &str, &str)| {
        (*commands == "*" || has(commands, command)) && has(options, option)
    };
    OPTIONS.iter().find(matches).map(|(_, _, tip)| *tip)
}

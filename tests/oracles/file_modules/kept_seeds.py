"""Seeds that have shown a fault. They run in addition to the given ones. A change of a generator changes their cases."""

KEPT_SEEDS = {
    "apt_repository": [5],  # An existing file keeps its mode.
    "archive": [43],  # Two paths name one file.
    "assemble": [4, 29],  # An empty delimiter, a link.
    "authorized_key": [9, 13, 17, 23, 28],  # The folder of a link, comments, a second line, no key, a missing folder.
    "copy": [1, 7, 18, 21, 23, 37],  # Owners and modes of folders, a link in place of an equal file.
    "cron": [5, 9, 25, 35],  # A link, two kinds of times, variables.
    "deb822_repository": [5, 8, 18],  # The name of the file, the mode of the key.
    "file": [29],  # A file with a slash.
    "get_url": [24],  # A link to a private file.
    "git": [8, 55],  # Another branch or a tag with the same commit.
    "htpasswd": [21],  # A link.
    "ini_file": [13, 30, 31, 33],  # Equal values, options without values, `section_has_values`.
    "known_hosts": [16, 25],  # Another key of the same type, a link.
    "mount": [12, 17],  # Links.
    "unarchive": [4, 14, 30, 39],  # A link with the same content, `keep_newer`.
    "user": [14],  # The modes of the skeleton.
    "yum_repository": [7],  # A value with two lines.
}

#!/bin/sh
# Installs Debian's Chromium and its WebDriver server, if they are missing, for the stories of the web UI.
exec "$(dirname "$0")/../packages" install browser

#!/usr/bin/env python3
"""Draws a recorded terminal session as an SVG, such as the README's picture of `mesoform up`.

    MESOFORM_RECORDING=/tmp cargo nextest run -p mesoform-tests -F hosts -E 'test(=first_cluster::first_cluster)'
    tests/picture.py /tmp/output /tmp/times 'mesoform up -i hosts.ini' > docs/up.svg

The recording is one of util-linux' `script` (--log-out, --log-timing).

Lines appear when they were written. Progress that was redrawn in place is left out, and of many changes in a row only
the first are shown.
"""

import codecs
import re
import sys
from html import escape
from itertools import groupby
from typing import NamedTuple

COLUMNS = 106
# Pixels.
LETTER, HEIGHT, MARGIN = 7.8, 18, 16
# Changes in a row that are shown.
CHANGES = 3
STYLE = """
text{font:13px ui-monospace,SFMono-Regular,Menlo,Consolas,'DejaVu Sans Mono',monospace;fill:#d8dee9;white-space:pre}
.b{font-weight:bold}.f{fill:#8b95a7}
.c1{fill:#f07178}.c2{fill:#a3d977}.c3{fill:#ffcb6b}.c4{fill:#82aaff}.c5{fill:#c792ea}.c6{fill:#89ddff}
@media(prefers-reduced-motion:no-preference){.l{animation:l .1s backwards}@keyframes l{from{opacity:0}}}
"""
# A control sequence, another escape sequence, or one character.
TOKEN = re.compile(r"\x1b\[([0-9;?]*)([@-~])|\x1b[^\[]|(.)", re.DOTALL)


class Style(NamedTuple):
    bold: bool = False
    faint: bool = False
    color: int = 0

    def painted(self, code):
        """The style after an SGR code."""
        if code == 0:
            return Style()
        if code == 1:
            return self._replace(bold=True)
        if code == 2:
            return self._replace(faint=True)
        if code == 22:
            return self._replace(bold=False, faint=False)
        if 30 <= code <= 39 or 90 <= code <= 97:
            return self._replace(color=code % 10 if code != 39 else 0)
        return self

    def classes(self):
        names = ["b"] * self.bold + ["f"] * self.faint
        if 1 <= self.color <= 6:
            names.append(f"c{self.color}")
        return " ".join(names)


class Line:
    def __init__(self):
        self.cells = []
        self.time = 0.0

    def text(self):
        return "".join(letter for letter, _ in self.cells)

    def is_change(self):
        """Changes of hosts begin with the host's name in bold."""
        return bool(self.cells) and self.cells[0][1].bold


class Terminal:
    """Text, colours, and a cursor that moves up to redraw progress."""

    def __init__(self):
        self.lines, self.row, self.column, self.style = [], 0, 0, Style()

    def line(self):
        while len(self.lines) <= self.row:
            self.lines.append(Line())
        return self.lines[self.row]

    def write(self, time, text):
        for parameters, command, letter in TOKEN.findall(text):
            if command:
                self.control(parameters, command)
            elif letter == "\r":
                self.column = 0
            elif letter == "\n":
                self.row += 1
            elif letter.isprintable() and letter:
                self.put(time, letter)

    def control(self, parameters, command):
        number = max(int(parameters), 1) if parameters.isdigit() else 1
        if command == "A":
            self.row = max(self.row - number, 0)
        elif command == "B":
            self.row += number
        elif command == "C":
            self.column += number
        elif command == "D":
            self.column = max(self.column - number, 0)
        elif command == "G":
            self.column = number - 1
        elif command == "K":
            del self.line().cells[0 if parameters == "2" else self.column :]
        elif command == "J":
            del self.lines[self.row + 1 :]
            del self.line().cells[self.column :]
        elif command == "m":
            for code in parameters.split(";"):
                self.style = self.style.painted(int(code or 0))

    def put(self, time, letter):
        if self.column >= COLUMNS:
            self.row, self.column = self.row + 1, 0
        line = self.line()
        line.cells += [(" ", Style())] * (self.column + 1 - len(line.cells))
        line.cells[self.column] = (letter, self.style)
        line.time = time
        self.column += 1


def recorded(output, times):
    """The lines that stay on the terminal."""
    terminal, decoder, time = Terminal(), codecs.getincrementaldecoder("utf-8")("replace"), 0.0
    with open(output, "rb") as file, open(times, encoding="ascii") as pieces:
        # The first line is script's own, and not in the times.
        file.readline()
        rest = ""
        for pause, length in (line.split() for line in pieces):
            time += float(pause)
            text = rest + decoder.decode(file.read(int(length)))
            # A sequence may continue in the next piece.
            begun = re.search(r"\x1b(\[[0-9;?]*)?$", text)
            end = begun.start() if begun else len(text)
            terminal.write(time, text[:end])
            rest = text[end:]
    return [line for line in terminal.lines if line.text().strip()]


def shortened(lines):
    for is_change, group in groupby(lines, Line.is_change):
        group = list(group)
        shown = len(group) if not is_change or len(group) <= CHANGES + 1 else CHANGES
        yield from group[:shown]
        if shown < len(group):
            note = Line()
            note.time = group[shown].time
            note.cells = [(letter, Style(faint=True)) for letter in f"  … {len(group) - shown} more changes"]
            yield note


def drawn(line, row):
    spans = []
    for style, cells in groupby(line.cells, lambda cell: cell[1]):
        text, classes = escape("".join(letter for letter, _ in cells), quote=False), style.classes()
        spans.append(f'<tspan class="{classes}">{text}</tspan>' if classes else text)
    y = MARGIN + HEIGHT * row + 13
    return f'<text class="l" style="animation-delay:{line.time:.2f}s" x="{MARGIN}" y="{y}">{"".join(spans).rstrip()}</text>'


def main():
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    output, times, command = sys.argv[1:]
    prompt = Line()
    prompt.cells = [(letter, Style()) for letter in "$ "] + [(letter, Style(bold=True)) for letter in command]
    lines = [prompt, *shortened(recorded(output, times))]
    width, height = round(COLUMNS * LETTER) + 2 * MARGIN, HEIGHT * len(lines) + 2 * MARGIN
    print(f'<svg xmlns="http://www.w3.org/2000/svg" xml:space="preserve" viewBox="0 0 {width} {height}" width="{width}" role="img">')
    print(f"<title>{escape(command)}</title>\n<style>{STYLE}</style>")
    print('<rect width="100%" height="100%" rx="8" fill="#1f2430"/>')
    print("\n".join(drawn(line, row) for row, line in enumerate(lines)))
    print("</svg>")


if __name__ == "__main__":
    main()

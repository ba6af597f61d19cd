{weak: base}

dependencies: [{role: base, of_web: w}]

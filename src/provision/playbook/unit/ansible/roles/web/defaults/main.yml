{weak: default, strong: default}

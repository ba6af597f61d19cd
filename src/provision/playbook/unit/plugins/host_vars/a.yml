of_host: file

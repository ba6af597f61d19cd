{of_all: file, of_group: file}

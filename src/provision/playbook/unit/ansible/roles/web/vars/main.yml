{strong: role}

#cloud-config
write_files:
  - {path: /etc/ssh/sshd_config, content: "Include /etc/ssh/sshd_config.d/*.conf\n"}
  - {path: /etc/ssh/ssh_host_ecdsa_key, content: old}
ssh_deletekeys: true
ssh_keys:
  rsa_private: <rsa>
  rsa_public: <rsa.pub>
  ed25519_private: <ed25519>
  ed25519_certificate: <ed25519-cert.pub>

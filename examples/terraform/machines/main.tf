# Debian servers in a private network at Hetzner Cloud. The provider reads its token from HCLOUD_TOKEN.

terraform {
  required_providers {
    hcloud = { source = "hetznercloud/hcloud", version = "~> 1.45" }
  }
}

variable "private_addresses" {
  description = "By the name of the machine."
  type        = map(string)
}

# All SSH keys of the project may log in as root.
data "hcloud_ssh_keys" "all" {}

resource "hcloud_network" "cluster" {
  name     = "mesoform"
  ip_range = "10.0.0.0/16"
}

resource "hcloud_network_subnet" "hosts" {
  network_id   = hcloud_network.cluster.id
  type         = "cloud"
  network_zone = "eu-central"
  ip_range     = "10.0.1.0/24"
}

# It filters only the public interfaces.
resource "hcloud_firewall" "public" {
  name = "mesoform"

  dynamic "rule" {
    for_each = ["22", "80", "443"]
    content {
      direction  = "in"
      protocol   = "tcp"
      port       = rule.value
      source_ips = ["0.0.0.0/0", "::/0"]
    }
  }
}

resource "hcloud_server" "host" {
  for_each     = var.private_addresses
  name         = each.key
  server_type  = "cx23"
  image        = "debian-13"
  location     = "fsn1"
  ssh_keys     = data.hcloud_ssh_keys.all.ssh_keys[*].id
  firewall_ids = [hcloud_firewall.public.id]

  network {
    network_id = hcloud_network_subnet.hosts.network_id
    ip         = each.value
    alias_ips  = []
  }

  # Otherwise a new key or image would replace all servers at once.
  lifecycle {
    ignore_changes = [ssh_keys, image]
  }
}

output "by_name" {
  value = { for name, server in hcloud_server.host : name => { id = server.id, address = server.ipv4_address } }
}

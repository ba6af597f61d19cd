# Terraform or OpenTofu creates plain machines and writes the inventory; `mesoform up` does the rest.
# docs/provision/terraform.md explains this example.

terraform {
  required_version = ">= 1.4"
}

variable "hosts" {
  description = "The machines by name. Each is an agent; one, three or five are also masters."
  type        = map(object({ private_address = string, is_master = bool }))
  default = {
    node1 = { private_address = "10.0.1.11", is_master = true }
    node2 = { private_address = "10.0.1.12", is_master = true }
    node3 = { private_address = "10.0.1.13", is_master = true }
    node4 = { private_address = "10.0.1.14", is_master = false }
  }
}

variable "settings" {
  description = "Variables of mesoform and Ansible for all hosts."
  type        = map(string)
  default = {
    mesoform_safeguards = "yes"
    mesoform_docker     = "yes"
    mesoform_overlay    = "yes"
    mesoform_expose     = "labelled"
    mesoform_host_ports = "cluster"
    mesoform_task_swap  = "no"
    mesoform_domain     = "example.com"
  }
}

# For another provider, replace only this module.
module "machines" {
  source            = "./machines"
  private_addresses = { for name, host in var.hosts : name => host.private_address }
}

locals {
  inventory = templatefile("${path.module}/hosts.ini.tftpl", {
    hosts    = var.hosts
    machines = module.machines.by_name
    settings = var.settings
  })
}

# Runs whenever the inventory changes. That includes a replaced machine, since the inventory has its id.
resource "terraform_data" "cluster" {
  triggers_replace = local.inventory

  provisioner "local-exec" {
    environment = { INVENTORY = local.inventory }
    command     = "printf %s \"$INVENTORY\" >hosts.ini && mesoform up -i hosts.ini --wait-for-ssh"
  }
}

output "inventory" {
  value = local.inventory
}

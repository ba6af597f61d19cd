Vagrant.configure('2') do |config|
  config.vm.cloud_init content_type: 'text/cloud-config', path: File.join(__dir__, 'user-data')
end

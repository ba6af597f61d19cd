Vagrant.configure('2') do |config|
  config.vm.provider 'virtualbox' do |virtualbox|
    # Cloud images write to a serial console, and their first boot fails without one.
    virtualbox.customize ['modifyvm', :id, '--uart1', '0x3F8', '4', '--uartmode1', 'file', File::NULL]
    virtualbox.customize ['modifyvm', :id, '--ioapic', 'on', '--rtcuseutc', 'on']
  end
end

# Prints the settings that a Vagrantfile makes for a provider, without Vagrant and without the provider's plugin.
#
#   ruby record.rb VAGRANTFILE PROVIDER HOST_CPU HOST_OS

vagrantfile, PROVIDER, RbConfig::CONFIG['host_cpu'], RbConfig::CONFIG['host_os'] = ARGV

# A configuration object: prints each call that has arguments.
class Recorder < BasicObject
  def initialize(path)
    @path = path
  end

  def method_missing(name, *arguments, **options, &block)
    path = "#{@path}.#{name}"
    return ::Recorder.new(path) if arguments.empty? && options.empty? && block.nil?

    # The blocks of `provider` and `define` begin with their names: `libvirt.memory`, `node1.vm.hostname`.
    if name == :provider
      block.call(::Recorder.new(arguments[0]), ::Recorder.new('config')) if arguments[0] == ::PROVIDER
      return
    end
    return block.call(::Recorder.new(arguments[0])) if name == :define

    words = arguments.map(&:inspect) + options.map { |key, value| "#{key}: #{value.inspect}" }
    ::Kernel.puts "#{path} #{words.join(', ')}"
  end

  def respond_to_missing?(*)
    true
  end
end

module Vagrant
  def self.configure(_version)
    yield Recorder.new('config')
  end

  def self.has_plugin?(*)
    false
  end
end

load vagrantfile

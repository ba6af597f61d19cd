# Lets each voter back up the quorum on a schedule, and keeps its latest backups. `mesoform restore` reads these files.
# They hold all apps with their environment variables: copy them to another machine, and protect them there.
#
#   mesoform play playbooks/backup.yml -i hosts.ini -e backup_schedule=hourly
- name: Back up the quorum on a schedule
  hosts: "~^((mesos[_-])?(masters?|primaries)|quorum|zookeepers?)$"
  become: true
  gather_facts: false
  vars:
    # A calendar event of systemd, such as "Mon..Fri 03:00".
    schedule: "{{ backup_schedule | default('daily') }}"
    folder: "{{ backup_folder | default('/var/backups/mesoform') }}"
    count: "{{ [backup_count | default(14) | int, 1] | max }}"

  tasks:
    - name: Find out whether the host is a voter
      ansible.builtin.stat: {path: /etc/mesoform/quorum.yml}
      register: voter

    - name: Set up the backups
      when: voter.stat.exists
      block:
        - name: Check the schedule
          ansible.builtin.command: systemd-analyze calendar {{ schedule | quote }}
          changed_when: false
          check_mode: false

        - name: Create the folder
          ansible.builtin.file: {path: "{{ folder }}", state: directory, mode: "0700"}

        - name: Install the script
          ansible.builtin.template: {src: backup-quorum.sh.j2, dest: /usr/local/sbin/backup-quorum, mode: "0755"}
          notify: Make a backup

        - name: Install the service
          ansible.builtin.copy:
            dest: /etc/systemd/system/backup-quorum.service
            content: |
              [Unit]
              Description=Back up the quorum of mesoform
              After=mesoform-quorum.service
              ConditionPathExists=/etc/mesoform/quorum.yml

              [Service]
              Type=oneshot
              ExecStart=/usr/local/sbin/backup-quorum
              TimeoutStartSec=1h
            mode: "0644"
          register: service

        - name: Install the timer
          ansible.builtin.copy:
            dest: /etc/systemd/system/backup-quorum.timer
            content: |
              [Timer]
              OnCalendar={{ schedule }}
              Persistent=true

              [Install]
              WantedBy=timers.target
            mode: "0644"
          register: timer

        - name: Start the timer
          ansible.builtin.systemd:
            name: backup-quorum.timer
            enabled: true
            state: "{{ 'restarted' if timer is changed else 'started' }}"
            daemon_reload: "{{ service is changed or timer is changed }}"
          when: not ansible_check_mode

  handlers:
    - name: Make a backup
      ansible.builtin.systemd: {name: backup-quorum.service, state: started}
      when: not ansible_check_mode

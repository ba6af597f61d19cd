# Reports of the hosts of a healthy cluster: m1 has all leaders, a1.example.org has only an agent.
m1:
  services:
    quorum: {active: active, view: {service: quorum, member_id: 11, leader_id: 11}}
    master:
      active: active
      view:
        service: master
        leading: true
        agents:
          - {id: A1, hostname: m1, registered: true}
          - {id: A2, hostname: a1.example.org, registered: true}
    scheduler: {active: active, view: {service: scheduler, leading: true, connected_master: "m1:5055"}}
    dns: {active: active, view: {service: follower, scheduler: "m1:8080"}}
    agent: {active: active, view: {service: agent, registered: true}}
a1.example.org:
  services:
    agent: {active: active, view: {service: agent, registered: true}}
    dns: {active: active, view: {service: follower, scheduler: "m1:8080"}}

# A container from a registry. It needs an agent with Docker or Podman (mesoform_docker=yes).
id: /nginx
instances: 2
cpus: 0.1
mem: 64
container:
  type: DOCKER
  docker:
    image: docker.io/library/nginx:1.27-alpine
  portMappings:
    - {containerPort: 80, hostPort: 0}   # 0: any free port of the agent
networks:
  - mode: container/bridge
healthChecks:
  - {protocol: HTTP, path: /, intervalSeconds: 5, timeoutSeconds: 2, gracePeriodSeconds: 30}

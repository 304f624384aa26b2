openapi: 3.1.0
info:
  title: Weft's own API
  version: 0.2.0
  description: Made by tools/manual.ts. See api.md.
paths:
  /weft/addresses:
    get:
      operationId: getAddresses
      summary: List the floating addresses
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: "#/components/schemas/AddressStatus"
        default:
          $ref: "#/components/responses/Error"
    post:
      operationId: postAddresses
      summary: Add a floating address
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                address:
                  type: string
                link:
                  type: string
                program:
                  type: string
              required:
                - address
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                type: object
                properties:
                  address:
                    type: string
                  link:
                    description: The interface that gets the address. By default it is the one whose subnet contains the address.
                    type: string
                  program:
                    description: The program that a node runs when it takes the address. Only nodes that have it can hold the address.
                    type: string
                  holder:
                    description: Null if no node holds it, or one is still running its program.
                    type:
                      - string
                      - "null"
                  standby:
                    type: array
                    items:
                      type: string
                    description: The nodes that would take it over.
                  unable:
                    type: array
                    items:
                      type: object
                      properties:
                        node:
                          type: string
                        reason:
                          type: string
                      required:
                        - node
                        - reason
                  warnings:
                    type: array
                    items:
                      type: string
                required:
                  - address
                  - holder
                  - standby
                  - unable
                  - warnings
        default:
          $ref: "#/components/responses/Error"
  /weft/addresses/remove:
    post:
      operationId: postAddressesRemove
      summary: Remove a floating address
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                address:
                  type: string
              required:
                - address
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                type: object
                properties: {}
        default:
          $ref: "#/components/responses/Error"
  /weft/backup:
    post:
      operationId: postBackup
      summary: Make a backup of this host
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                volumes:
                  default: []
                  anyOf:
                    - type: string
                      const: all
                    - type: array
                      items:
                        type: string
                images:
                  default: false
                  type: boolean
                passphrase:
                  type: string
                  minLength: 1
              additionalProperties: false
      responses:
        "200":
          description: The file
          headers:
            Weft-Backup:
              required: true
              schema:
                type: string
                description: The id of the backup.
          content:
            application/octet-stream: {}
        default:
          $ref: "#/components/responses/Error"
  /weft/backup/{id}:
    get:
      operationId: getBackupId
      summary: Show the contents of a backup that was just made
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BackupContents"
        default:
          $ref: "#/components/responses/Error"
  /weft/backup/read:
    post:
      operationId: postBackupRead
      summary: Check a backup and show its contents
      parameters:
        - in: header
          name: Weft-Backup-Key
          required: false
          schema:
            description: The passphrase or unlock key, in base64.
            type: string
      requestBody:
        required: true
        content:
          application/octet-stream: {}
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BackupContents"
        default:
          $ref: "#/components/responses/Error"
  /weft/restore:
    get:
      operationId: getRestore
      summary: List what keeps a backup from being restored on this host
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                type: object
                properties:
                  occupants:
                    type: array
                    items:
                      type: string
                required:
                  - occupants
        default:
          $ref: "#/components/responses/Error"
    post:
      operationId: postRestore
      summary: Restore a backup on an empty host, and restart weftd
      parameters:
        - in: header
          name: Weft-Backup-Key
          required: false
          schema:
            description: The passphrase or unlock key, in base64.
            type: string
      requestBody:
        required: true
        content:
          application/octet-stream: {}
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RestoreReport"
        default:
          $ref: "#/components/responses/Error"
  /weft/restore/volume:
    post:
      operationId: postRestoreVolume
      summary: Restore one volume of a backup
      parameters:
        - in: query
          name: name
          required: true
          schema:
            type: string
            description: The volume in the backup.
        - in: query
          name: as
          required: false
          schema:
            description: Its name on this host; by default the same.
            type: string
        - in: header
          name: Weft-Backup-Key
          required: false
          schema:
            description: The passphrase or unlock key, in base64.
            type: string
      requestBody:
        required: true
        content:
          application/octet-stream: {}
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/VolumeRestoreReport"
        default:
          $ref: "#/components/responses/Error"
  /weft/bugreport:
    get:
      operationId: getBugreport
      summary: Collect facts for the maintainers, without secrets
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BugReport"
        default:
          $ref: "#/components/responses/Error"
  /weft/secrets/{id}/data:
    post:
      operationId: postSecretsIdData
      summary: Replace the data of a secret, given by name or id
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                data:
                  type: string
                  description: The new data in base64.
              required:
                - data
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/VersionReport"
        default:
          $ref: "#/components/responses/Error"
  /weft/configs/{id}/data:
    post:
      operationId: postConfigsIdData
      summary: Replace the data of a config, given by name or id
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                data:
                  type: string
                  description: The new data in base64.
              required:
                - data
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/VersionReport"
        default:
          $ref: "#/components/responses/Error"
  /weft/doctor:
    get:
      operationId: getDoctor
      summary: Find out what is wrong on this host
      parameters:
        - in: query
          name: check
          required: false
          schema:
            description: Make only these checks. Repeat the parameter for each.
            type: array
            items:
              type: string
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/DoctorReport"
        default:
          $ref: "#/components/responses/Error"
  /weft/doctor/production:
    get:
      operationId: getDoctorProduction
      summary: List the open items of the production checklist
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/DoctorReport"
        default:
          $ref: "#/components/responses/Error"
  /weft/doctor/path:
    get:
      operationId: getDoctorPath
      summary: Find out why one container cannot reach another
      parameters:
        - in: query
          name: from
          required: true
          schema:
            type: string
            description: The container, task or service that connects.
        - in: query
          name: to
          required: true
          schema:
            type: string
            description: The one that it calls.
        - in: query
          name: port
          required: false
          schema:
            description: Test only this TCP port.
            type: number
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PathReport"
        default:
          $ref: "#/components/responses/Error"
  /weft/encryption:
    get:
      operationId: getEncryption
      summary: Show the state of this host's encrypted networks
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/EncryptionResponse"
        default:
          $ref: "#/components/responses/Error"
  /weft/rotate-keys:
    post:
      operationId: postRotateKeys
      summary: Replace the keys for gossip and for encrypted networks
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/KeyRotationReport"
        default:
          $ref: "#/components/responses/Error"
  /weft/firewall:
    get:
      operationId: getFirewall
      summary: List this host's published ports, and who can reach each
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/FirewallReport"
        default:
          $ref: "#/components/responses/Error"
  /weft/flows:
    get:
      operationId: getFlows
      summary: List who has called whom
      parameters:
        - in: query
          name: name
          required: false
          schema:
            description: A service, container, stack or outside host.
            type: string
        - in: query
          name: since
          required: false
          schema:
            description: "Only flows seen since this time: RFC 3339, or seconds since 1970."
            type: string
        - in: query
          name: refused
          required: false
          schema:
            description: Only flows that were refused, or would be without audit mode.
            type: boolean
        - in: query
          name: follow
          required: false
          schema:
            description: Stream new flows, with one report in each line.
            type: boolean
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/FlowsReport"
        default:
          $ref: "#/components/responses/Error"
  /weft/forward:
    get:
      operationId: getForward
      summary: Find the container to which connections would be forwarded
      parameters:
        - in: query
          name: target
          required: true
          schema:
            type: string
            description: A service or container.
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ForwardTarget"
        default:
          $ref: "#/components/responses/Error"
    post:
      operationId: postForward
      summary: Open a TCP connection to a container
      parameters:
        - in: query
          name: target
          required: true
          schema:
            type: string
            description: A service or container.
        - in: query
          name: port
          required: true
          schema:
            type: number
      responses:
        "101":
          description: "With `Connection: Upgrade` and `Upgrade: tcp`, the connection becomes the byte stream"
        default:
          $ref: "#/components/responses/Error"
  /weft/http:
    get:
      operationId: getHttp
      summary: List the HTTP routes and proxies
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/HttpStatus"
        default:
          $ref: "#/components/responses/Error"
  /weft/http/enable:
    post:
      operationId: postHttpEnable
      summary: Switch HTTP routing on, or change the settings that are given
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                cluster:
                  default: ""
                  type: string
                  pattern: ^(?:[a-z0-9](?:[\w-]{0,38}[a-z0-9])?)?$
                constraints:
                  description: The nodes with proxies, as in `--constraint`.
                  type: array
                  items:
                    type: string
                httpPort:
                  type: integer
                  minimum: 1
                  maximum: 65535
                log:
                  type: string
                  enum:
                    - errors
                    - all
                readsTraefik:
                  description: "`true` also reads Traefik's settings again."
                  type: boolean
                traefikService:
                  description: The service with Traefik's settings; empty for none.
                  type: string
                traefikFiles:
                  description: Traefik's static settings and the files of its file provider. Names end with `.yml` or `.toml`.
                  maxItems: 200
                  type: array
                  items:
                    type: object
                    properties:
                      name:
                        type: string
                      text:
                        type: string
                    required:
                      - name
                      - text
                httpsPort:
                  type: integer
                  minimum: 1
                  maximum: 65535
                entryPoints:
                  description: The ports by the names that Traefik's labels use.
                  type: object
                  propertyNames:
                    type: string
                    pattern: ^[^\s,=A-Z]{1,64}$
                  additionalProperties:
                    type: object
                    properties:
                      port:
                        type: integer
                        minimum: 1
                        maximum: 65535
                      address:
                        anyOf:
                          - type: string
                            format: ipv4
                            pattern: ^(?:(?:25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9][0-9]|[0-9])\.){3}(?:25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9][0-9]|[0-9])$
                          - type: string
                            format: ipv6
                            pattern: ^(([0-9a-fA-F]{1,4}:){7}[0-9a-fA-F]{1,4}|([0-9a-fA-F]{1,4}:){1,7}:|([0-9a-fA-F]{1,4}:){1,6}:[0-9a-fA-F]{1,4}|([0-9a-fA-F]{1,4}:){1,5}(:[0-9a-fA-F]{1,4}){1,2}|([0-9a-fA-F]{1,4}:){1,4}(:[0-9a-fA-F]{1,4}){1,3}|([0-9a-fA-F]{1,4}:){1,3}(:[0-9a-fA-F]{1,4}){1,4}|([0-9a-fA-F]{1,4}:){1,2}(:[0-9a-fA-F]{1,4}){1,5}|[0-9a-fA-F]{1,4}:((:[0-9a-fA-F]{1,4}){1,6})|:((:[0-9a-fA-F]{1,4}){1,7}|:))$
                    required:
                      - port
                authority:
                  description: The ACME server and account; null for no certificates.
                  anyOf:
                    - type: object
                      properties:
                        directoryUrl:
                          anyOf:
                            - type: string
                              enum:
                                - production
                                - staging
                            - type: string
                              format: uri
                        email:
                          anyOf:
                            - type: string
                              const: ""
                            - type: string
                              format: email
                              pattern: ^(?:[A-Za-z0-9_'+\-]+\.)*[A-Za-z0-9_'+\-]*[A-Za-z0-9_+-]@(?:[A-Za-z0-9][A-Za-z0-9\-]*\.)+[A-Za-z]{2,}$
                        rootPem:
                          type: string
                        dnsProgram:
                          anyOf:
                            - type: string
                              const: ""
                            - type: string
                              pattern: ^\/[^\0]{1,1000}$
                        dnsProvider:
                          description: Writes DNS records with lego; null for none.
                          anyOf:
                            - type: object
                              properties:
                                name:
                                  type: string
                                secret:
                                  type: string
                                  minLength: 1
                                  description: The name of the secret with lines NAME=value.
                                resolvers:
                                  default: []
                                  maxItems: 10
                                  type: array
                                  items:
                                    type: string
                              required:
                                - name
                                - secret
                            - type: "null"
                        challenge:
                          description: How the authority checks names without `*`.
                          type: string
                          enum:
                            - http
                            - dns
                        binding:
                          type: object
                          properties:
                            keyId:
                              type: string
                              pattern: ^\S{1,500}$
                            macKey:
                              type: string
                              pattern: ^[\w-]{1,1000}={0,2}$
                          required:
                            - keyId
                            - macKey
                    - type: "null"
                trusted:
                  type: array
                  items:
                    anyOf:
                      - type: string
                        format: cidrv4
                        pattern: ^((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9][0-9]|[0-9])\.){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9][0-9]|[0-9])\/([0-9]|[1-2][0-9]|3[0-2])$
                      - type: string
                        format: ipv4
                        pattern: ^(?:(?:25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9][0-9]|[0-9])\.){3}(?:25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9][0-9]|[0-9])$
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/HttpEnabled"
        default:
          $ref: "#/components/responses/Error"
  /weft/http/preview:
    post:
      operationId: postHttpPreview
      summary: List what enabling with these settings would do to each route
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                cluster:
                  default: ""
                  type: string
                  pattern: ^(?:[a-z0-9](?:[\w-]{0,38}[a-z0-9])?)?$
                constraints:
                  description: The nodes with proxies, as in `--constraint`.
                  type: array
                  items:
                    type: string
                httpPort:
                  type: integer
                  minimum: 1
                  maximum: 65535
                log:
                  type: string
                  enum:
                    - errors
                    - all
                readsTraefik:
                  description: "`true` also reads Traefik's settings again."
                  type: boolean
                traefikService:
                  description: The service with Traefik's settings; empty for none.
                  type: string
                traefikFiles:
                  description: Traefik's static settings and the files of its file provider. Names end with `.yml` or `.toml`.
                  maxItems: 200
                  type: array
                  items:
                    type: object
                    properties:
                      name:
                        type: string
                      text:
                        type: string
                    required:
                      - name
                      - text
                httpsPort:
                  type: integer
                  minimum: 1
                  maximum: 65535
                entryPoints:
                  description: The ports by the names that Traefik's labels use.
                  type: object
                  propertyNames:
                    type: string
                    pattern: ^[^\s,=A-Z]{1,64}$
                  additionalProperties:
                    type: object
                    properties:
                      port:
                        type: integer
                        minimum: 1
                        maximum: 65535
                      address:
                        anyOf:
                          - type: string
                            format: ipv4
                            pattern: ^(?:(?:25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9][0-9]|[0-9])\.){3}(?:25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9][0-9]|[0-9])$
                          - type: string
                            format: ipv6
                            pattern: ^(([0-9a-fA-F]{1,4}:){7}[0-9a-fA-F]{1,4}|([0-9a-fA-F]{1,4}:){1,7}:|([0-9a-fA-F]{1,4}:){1,6}:[0-9a-fA-F]{1,4}|([0-9a-fA-F]{1,4}:){1,5}(:[0-9a-fA-F]{1,4}){1,2}|([0-9a-fA-F]{1,4}:){1,4}(:[0-9a-fA-F]{1,4}){1,3}|([0-9a-fA-F]{1,4}:){1,3}(:[0-9a-fA-F]{1,4}){1,4}|([0-9a-fA-F]{1,4}:){1,2}(:[0-9a-fA-F]{1,4}){1,5}|[0-9a-fA-F]{1,4}:((:[0-9a-fA-F]{1,4}){1,6})|:((:[0-9a-fA-F]{1,4}){1,7}|:))$
                    required:
                      - port
                authority:
                  description: The ACME server and account; null for no certificates.
                  anyOf:
                    - type: object
                      properties:
                        directoryUrl:
                          anyOf:
                            - type: string
                              enum:
                                - production
                                - staging
                            - type: string
                              format: uri
                        email:
                          anyOf:
                            - type: string
                              const: ""
                            - type: string
                              format: email
                              pattern: ^(?:[A-Za-z0-9_'+\-]+\.)*[A-Za-z0-9_'+\-]*[A-Za-z0-9_+-]@(?:[A-Za-z0-9][A-Za-z0-9\-]*\.)+[A-Za-z]{2,}$
                        rootPem:
                          type: string
                        dnsProgram:
                          anyOf:
                            - type: string
                              const: ""
                            - type: string
                              pattern: ^\/[^\0]{1,1000}$
                        dnsProvider:
                          description: Writes DNS records with lego; null for none.
                          anyOf:
                            - type: object
                              properties:
                                name:
                                  type: string
                                secret:
                                  type: string
                                  minLength: 1
                                  description: The name of the secret with lines NAME=value.
                                resolvers:
                                  default: []
                                  maxItems: 10
                                  type: array
                                  items:
                                    type: string
                              required:
                                - name
                                - secret
                            - type: "null"
                        challenge:
                          description: How the authority checks names without `*`.
                          type: string
                          enum:
                            - http
                            - dns
                        binding:
                          type: object
                          properties:
                            keyId:
                              type: string
                              pattern: ^\S{1,500}$
                            macKey:
                              type: string
                              pattern: ^[\w-]{1,1000}={0,2}$
                          required:
                            - keyId
                            - macKey
                    - type: "null"
                trusted:
                  type: array
                  items:
                    anyOf:
                      - type: string
                        format: cidrv4
                        pattern: ^((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9][0-9]|[0-9])\.){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9][0-9]|[0-9])\/([0-9]|[1-2][0-9]|3[0-2])$
                      - type: string
                        format: ipv4
                        pattern: ^(?:(?:25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9][0-9]|[0-9])\.){3}(?:25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9][0-9]|[0-9])$
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/HttpPreview"
        default:
          $ref: "#/components/responses/Error"
  /weft/http/disable:
    post:
      operationId: postHttpDisable
      summary: Switch HTTP routing off
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                cluster:
                  default: ""
                  type: string
                  pattern: ^(?:[a-z0-9](?:[\w-]{0,38}[a-z0-9])?)?$
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                type: object
                properties: {}
        default:
          $ref: "#/components/responses/Error"
  /weft/peers:
    get:
      operationId: getPeers
      summary: List the WireGuard peers
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: "#/components/schemas/PeerStatus"
        default:
          $ref: "#/components/responses/Error"
    post:
      operationId: postPeers
      summary: Add a WireGuard peer
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                publicKey:
                  type: string
                  description: The device's WireGuard key in base64.
                networks:
                  minItems: 1
                  maxItems: 100
                  type: array
                  items:
                    type: string
                    minLength: 1
                via:
                  default: []
                  type: array
                  items:
                    type: object
                    properties:
                      node:
                        type: string
                        minLength: 1
                      host:
                        type: string
                    required:
                      - node
                port:
                  type: integer
                  minimum: 1
                  maximum: 65535
                range:
                  type: string
              required:
                - name
                - publicKey
                - networks
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PeerProfile"
        default:
          $ref: "#/components/responses/Error"
  /weft/peers/remove:
    post:
      operationId: postPeersRemove
      summary: Remove a WireGuard peer
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
              required:
                - name
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                type: object
                properties:
                  unconfirmed:
                    type: array
                    items:
                      $ref: "#/components/schemas/GatewayStatus"
                required:
                  - unconfirmed
        default:
          $ref: "#/components/responses/Error"
  /weft/policy:
    get:
      operationId: getPolicy
      summary: List services and containers with their rules and refusals
      parameters:
        - in: query
          name: name
          required: false
          schema:
            description: A stack, service, compose project or container.
            type: string
        - in: query
          name: since
          required: false
          schema:
            description: "Only flows seen since this time: RFC 3339, or seconds since 1970. By default the last hour."
            type: string
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PolicyList"
        default:
          $ref: "#/components/responses/Error"
  /weft/policy/network:
    post:
      operationId: postPolicyNetwork
      summary: Change the policy labels of an overlay network
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                add:
                  default: {}
                  type: object
                  propertyNames:
                    type: string
                  additionalProperties:
                    type: string
                remove:
                  default: []
                  type: array
                  items:
                    type: string
              required:
                - name
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/NetworkReport"
        default:
          $ref: "#/components/responses/Error"
  /weft/policy/lock:
    post:
      operationId: postPolicyLock
      summary: Refuse changes that would open a service of a stack
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
              required:
                - name
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LockReport"
        default:
          $ref: "#/components/responses/Error"
  /weft/policy/unlock:
    post:
      operationId: postPolicyUnlock
      summary: Remove the lock of a stack
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
              required:
                - name
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LockReport"
        default:
          $ref: "#/components/responses/Error"
  /weft/policy/status:
    get:
      operationId: getPolicyStatus
      summary: Wait until every node enforces the present rules
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                type: object
                properties:
                  nodes:
                    type: array
                    items:
                      $ref: "#/components/schemas/PolicyNodeStatus"
                required:
                  - nodes
        default:
          $ref: "#/components/responses/Error"
  /weft/policy/check:
    get:
      operationId: getPolicyCheck
      summary: Say whether the rules allow a connection
      parameters:
        - in: query
          name: from
          required: true
          schema:
            type: string
            description: A service, container or address.
        - in: query
          name: to
          required: true
          schema:
            type: string
            description: A service, container, DNS name or address.
        - in: query
          name: port
          required: true
          schema:
            type: string
            description: A port such as `80`, `53/udp` or `icmp`.
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/CheckReport"
        default:
          $ref: "#/components/responses/Error"
  /weft/policy/mode:
    post:
      operationId: postPolicyMode
      summary: Audit or enforce the rules of a stack, service or network
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                isNetwork:
                  type: boolean
                mode:
                  type: string
                  description: "`audit` or `enforce`."
              required:
                - name
                - isNetwork
                - mode
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ModeReport"
        default:
          $ref: "#/components/responses/Error"
  /weft/policy/suggestion:
    get:
      operationId: getPolicySuggestion
      summary: Suggest rules from recorded flows
      parameters:
        - in: query
          name: name
          required: true
          schema:
            type: string
            description: A stack, service, compose project or container.
        - in: query
          name: since
          required: false
          schema:
            description: "Only flows seen since this time: RFC 3339, or seconds since 1970."
            type: string
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Suggestion"
        default:
          $ref: "#/components/responses/Error"
    post:
      operationId: postPolicySuggestion
      summary: Apply and enforce the suggested rules
      parameters:
        - in: query
          name: name
          required: true
          schema:
            type: string
            description: A stack, service, compose project or container.
        - in: query
          name: since
          required: false
          schema:
            description: "Only flows seen since this time: RFC 3339, or seconds since 1970."
            type: string
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                type: object
                properties:
                  members:
                    type: array
                    items:
                      $ref: "#/components/schemas/SuggestedLabels"
                  sinceMs:
                    description: When the first flow was recorded; absent if there is none.
                    type: number
                  gaps:
                    type: array
                    items:
                      type: string
                    description: Why the rules may lack something that has happened.
                  unwatched:
                    description: Members whose flows are not recorded. They get no labels.
                    type: array
                    items:
                      type: string
                  notes:
                    description: Remarks on the suggested rules.
                    type: array
                    items:
                      type: string
                  applied:
                    $ref: "#/components/schemas/ModeReport"
                required:
                  - members
                  - gaps
                  - applied
        default:
          $ref: "#/components/responses/Error"
  /weft/rebalance:
    post:
      operationId: postRebalance
      summary: Spread the tasks of services over the nodes again
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                services:
                  type: array
                  items:
                    type: string
                  description: Empty for all.
                dryRun:
                  type: boolean
              required:
                - services
                - dryRun
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RebalanceReport"
        default:
          $ref: "#/components/responses/Error"
  /weft/registries:
    get:
      operationId: getRegistries
      summary: List the stored registry logins
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: "#/components/schemas/RegistryLogin"
        default:
          $ref: "#/components/responses/Error"
    post:
      operationId: postRegistries
      summary: Check a registry login and store it
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                server:
                  type: string
                username:
                  type: string
                password:
                  type: string
              required:
                - server
                - username
                - password
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                type: object
                properties:
                  server:
                    type: string
                required:
                  - server
        default:
          $ref: "#/components/responses/Error"
  /weft/registries/remove:
    post:
      operationId: postRegistriesRemove
      summary: Delete a registry login
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                server:
                  type: string
              required:
                - server
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                type: object
                properties:
                  server:
                    type: string
                required:
                  - server
        default:
          $ref: "#/components/responses/Error"
  /weft/tasks:
    get:
      operationId: getTasks
      summary: List the tasks that have not ended
      parameters:
        - in: query
          name: name
          required: false
          schema:
            description: A stack, a service, a slot such as `web.2`, or a task's name or id.
            type: string
        - in: query
          name: usage
          required: false
          schema:
            description: Ask the nodes for health, CPU and memory.
            type: boolean
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/TasksReport"
        default:
          $ref: "#/components/responses/Error"
  /weft/traffic:
    get:
      operationId: getTraffic
      summary: Stream the traffic rates of each node, every two seconds
      responses:
        "200":
          description: A stream with one JSON value in each line
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/NodeTraffic"
        default:
          $ref: "#/components/responses/Error"
  /weft/underlay:
    get:
      operationId: getUnderlay
      summary: Show the tunnels between hosts
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/UnderlayStatus"
        default:
          $ref: "#/components/responses/Error"
  /weft/underlay/enable:
    post:
      operationId: postUnderlayEnable
      summary: Switch the tunnels on, or change their settings
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                subnet:
                  type: string
                port:
                  type: integer
                  minimum: 1
                  maximum: 65535
                fallbackPort:
                  anyOf:
                    - type: integer
                      minimum: 1
                      maximum: 65535
                    - type: number
                      const: 0
                allowsPartial:
                  type: boolean
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                type: object
                properties: {}
        default:
          $ref: "#/components/responses/Error"
  /weft/underlay/disable:
    post:
      operationId: postUnderlayDisable
      summary: Switch the tunnels off
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                type: object
                properties: {}
        default:
          $ref: "#/components/responses/Error"
  /weft/volumes:
    get:
      operationId: getVolumes
      summary: List the local volumes of services
      parameters:
        - in: query
          name: size
          required: false
          schema:
            description: Have the nodes measure them, for at most 20 seconds.
            type: boolean
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: "#/components/schemas/VolumeStatus"
        default:
          $ref: "#/components/responses/Error"
  /weft/volumes/use:
    post:
      operationId: postVolumesUse
      summary: Choose the node whose copy of a volume has the data
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                  minLength: 1
                service:
                  type: string
                  minLength: 1
                node:
                  type: string
                  minLength: 1
              required:
                - name
                - node
              additionalProperties: false
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: "#/components/schemas/VolumeStatus"
        default:
          $ref: "#/components/responses/Error"
  /weft/volumes/move:
    post:
      operationId: postVolumesMove
      summary: Move a volume and its services to another node
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                  minLength: 1
                service:
                  type: string
                  minLength: 1
                node:
                  type: string
                  minLength: 1
                detach:
                  description: Respond when the move has begun, not when it has ended.
                  type: boolean
              required:
                - name
                - node
              additionalProperties: false
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                type: object
                properties:
                  move:
                    anyOf:
                      - $ref: "#/components/schemas/VolumeMove"
                      - type: "null"
                    description: Null if the volume is on that node. A move away from it is then cancelled.
                required:
                  - move
        default:
          $ref: "#/components/responses/Error"
  /weft/volumes/start-empty:
    post:
      operationId: postVolumesStartEmpty
      summary: Let waiting tasks start with an empty volume
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                  minLength: 1
                service:
                  type: string
                  minLength: 1
              required:
                - name
              additionalProperties: false
      responses:
        "200":
          description: One JSON value
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: "#/components/schemas/VolumeStatus"
        default:
          $ref: "#/components/responses/Error"
components:
  responses:
    Error:
      description: An error
      content:
        application/json:
          schema:
            $ref: "#/components/schemas/Error"
  schemas:
    AddressStatus:
      type: object
      properties:
        address:
          type: string
        link:
          description: The interface that gets the address. By default it is the one whose subnet contains the address.
          type: string
        program:
          description: The program that a node runs when it takes the address. Only nodes that have it can hold the address.
          type: string
        holder:
          description: Null if no node holds it, or one is still running its program.
          type:
            - string
            - "null"
        standby:
          type: array
          items:
            type: string
          description: The nodes that would take it over.
        unable:
          type: array
          items:
            type: object
            properties:
              node:
                type: string
              reason:
                type: string
            required:
              - node
              - reason
      required:
        - address
        - holder
        - standby
        - unable
    BackupContents:
      type: object
      properties:
        weftVersion:
          type: string
        hostname:
          type: string
        createdAt:
          type: string
        dataRoot:
          type: string
          description: The data root of the host that wrote the backup. Paths in the records begin with it.
        swarm:
          type: object
          properties:
            role:
              type: string
              enum:
                - manager
                - none
                - worker
            isLocked:
              type: boolean
            services:
              type: array
              items:
                type: string
            secrets:
              type: number
            configs:
              type: number
            nodes:
              type: number
          required:
            - role
            - isLocked
            - services
            - secrets
            - configs
            - nodes
        containers:
          type: array
          items:
            type: object
            properties:
              id:
                type: string
              name:
                type: string
              image:
                type: string
              imageId:
                type: string
              parent:
                type: string
                description: The name of the image snapshot below the container's files. It is empty if the image is gone; then the backup has all of the container's files.
              bytes:
                type: number
                description: The size of the files that the container has changed, as a tar.
            required:
              - id
              - name
              - image
              - imageId
              - parent
              - bytes
        images:
          type: array
          items:
            type: object
            properties:
              id:
                type: string
              names:
                type: array
                items:
                  type: string
              digests:
                type: array
                items:
                  type: string
                description: The names in registries, such as `name@sha256:…`.
              isWhole:
                type: boolean
                description: Whether the backup has the layers of the image.
              bytes:
                type: number
                description: The image's size on disk.
            required:
              - id
              - names
              - digests
              - isWhole
              - bytes
        networks:
          type: array
          items:
            type: string
        volumes:
          type: array
          items:
            type: object
            properties:
              name:
                type: string
              bytes:
                description: The size of its files as a tar; null if the backup only has the volume's name and options.
                type:
                  - number
                  - "null"
            required:
              - name
              - bytes
        digests:
          type: object
          propertyNames:
            type: string
          additionalProperties:
            type: string
          description: The SHA-256 of each other entry, by name.
      required:
        - weftVersion
        - hostname
        - createdAt
        - dataRoot
        - swarm
        - containers
        - images
        - networks
        - volumes
        - digests
    RestoreReport:
      type: object
      properties:
        contents:
          $ref: "#/components/schemas/BackupContents"
        warnings:
          type: array
          items:
            type: string
          description: The things that could not be restored, described for a person.
      required:
        - contents
        - warnings
    VolumeRestoreReport:
      type: object
      properties:
        from:
          type: string
          description: The host that wrote the backup.
        createdAt:
          type: string
        node:
          description: This host's name; null if it is in no swarm.
          type:
            - string
            - "null"
      required:
        - from
        - createdAt
        - node
    BugReport:
      type: object
      properties:
        time:
          type: string
        host:
          type: object
          properties:
            hostname:
              type: string
            weftVersion:
              type: string
            gitCommit:
              type: string
            buildTime:
              type: string
            kernelVersion:
              type: string
            operatingSystem:
              type: string
            osVersion:
              type: string
            architecture:
              type: string
              description: "Docker's name for the processor, for `version`: amd64, arm64."
            machine:
              type: string
              description: "The name that `uname -m` prints, for `info`: x86_64, aarch64."
            cpus:
              type: number
            memoryBytes:
              type: number
            cgroupVersion:
              type: string
              enum:
                - "1"
                - "2"
            hasAppArmor:
              type: boolean
            containerdVersion:
              type: string
            containerdCommit:
              type: string
            containerdAddress:
              type: string
            snapshotter:
              type: string
              description: containerd's snapshotter, shown as the storage driver.
            storageStatus:
              type: array
              items:
                type: array
                items:
                  type: string
            runcVersion:
              type: string
            runcCommit:
              type: string
          required:
            - hostname
            - weftVersion
            - gitCommit
            - buildTime
            - kernelVersion
            - operatingSystem
            - osVersion
            - architecture
            - machine
            - cpus
            - memoryBytes
            - cgroupVersion
            - hasAppArmor
            - containerdVersion
            - containerdCommit
            - containerdAddress
            - snapshotter
            - storageStatus
            - runcVersion
            - runcCommit
        settings:
          type: object
          properties:
            debug:
              type: boolean
            dataRoot:
              type: string
            execRoot:
              type: string
            liveRestore:
              type: boolean
            loggingDriver:
              type: string
            cgroupDriver:
              type: string
              enum:
                - cgroupfs
                - systemd
            addressPools:
              type: array
              items:
                type: object
                properties:
                  base:
                    type: string
                  size:
                    type: number
                required:
                  - base
                  - size
            warnings:
              type: array
              items:
                type: string
          required:
            - debug
            - dataRoot
            - execRoot
            - liveRestore
            - loggingDriver
            - cgroupDriver
            - addressPools
            - warnings
        doctor:
          $ref: "#/components/schemas/DoctorReport"
        swarm:
          type: object
          properties:
            state:
              type: string
              enum:
                - active
                - error
                - inactive
                - locked
                - pending
            error:
              type: string
            controlAvailable:
              type: boolean
            nodeAddress:
              type: string
            managers:
              type: array
              items:
                type: string
            nodes:
              type: array
              items:
                type: object
                properties:
                  id:
                    type: string
                  name:
                    type: string
                  engine:
                    type: string
                  state:
                    type: number
                  message:
                    type: string
                  address:
                    type: string
                  availability:
                    type: number
                required:
                  - id
            services:
              type: array
              items:
                type: object
                properties:
                  id:
                    type: string
                  name:
                    type: string
                  mode:
                    type: string
                    enum:
                      - global
                      - globalJob
                      - replicated
                      - replicatedJob
                  update:
                    type: string
                required:
                  - id
            tasks:
              type: array
              items:
                type: object
                properties:
                  id:
                    type: string
                  serviceId:
                    type: string
                  slot:
                    type: number
                  nodeId:
                    type: string
                  desiredState:
                    type: number
                  state:
                    type: number
                  error:
                    type: string
                required:
                  - id
                  - serviceId
                  - slot
                  - nodeId
                  - desiredState
          required:
            - state
            - error
            - controlAvailable
            - nodeAddress
            - managers
        networks:
          type: array
          items:
            type: object
            properties:
              id:
                type: string
              name:
                type: string
              driver:
                type: string
              scope:
                type: string
                enum:
                  - global
                  - local
                  - swarm
              vnis:
                type: array
                items:
                  type: number
              subnets:
                type: array
                items:
                  type: string
              endpoints:
                type: array
                items:
                  type: object
                  properties:
                    name:
                      type: string
                    mac:
                      type: string
                    ipv4:
                      type: string
                    ipv6:
                      type: string
                  required:
                    - name
              peers:
                type: array
                items:
                  type: object
                  properties:
                    name:
                      type: string
                    address:
                      type: string
                  required:
                    - name
                    - address
            required:
              - id
              - name
              - driver
              - scope
              - vnis
              - subnets
              - endpoints
        firewall:
          $ref: "#/components/schemas/FirewallReport"
        encryption:
          $ref: "#/components/schemas/EncryptionResponse"
        containers:
          type: array
          items:
            type: object
            properties:
              id:
                type: string
              name:
                type: string
              state:
                type: string
                enum:
                  - created
                  - dead
                  - exited
                  - removing
                  - running
              health:
                type: string
                enum:
                  - healthy
                  - starting
                  - unhealthy
              restartCount:
                type: number
              image:
                type: string
              networkMode:
                type: string
            required:
              - id
              - name
              - state
              - restartCount
              - image
              - networkMode
        log:
          type: array
          items:
            type: string
      required:
        - time
        - host
        - settings
        - doctor
        - swarm
        - networks
        - firewall
        - encryption
        - containers
        - log
    DoctorReport:
      type: object
      properties:
        node:
          type: string
          description: The name of the host that was examined.
        time:
          type: string
          description: The time in RFC 3339.
        tookMs:
          type: number
        findings:
          type: array
          items:
            $ref: "#/components/schemas/Finding"
          description: The most important one first; empty on a healthy host.
        checks:
          type: array
          items:
            $ref: "#/components/schemas/Check"
          description: Everything that was examined, in order.
      required:
        - node
        - time
        - tookMs
        - findings
        - checks
    Finding:
      type: object
      properties:
        code:
          type: string
          description: A code such as `WEFT101`, which stays the same in all releases.
        severity:
          type: string
          enum:
            - error
            - warning
          description: "`error`: traffic or the swarm suffers now. `warning`: it will suffer, or may."
        what:
          type: string
          description: One sentence with the names of hosts and containers.
        evidence:
          type: array
          items:
            type: string
          description: The facts that prove it, one on each line.
        remedy:
          type: string
          description: A command or setting that cures it.
        node:
          type: string
          description: The host where the cause is.
        network:
          description: The name of the network that suffers, if it is a single one.
          type: string
      required:
        - code
        - severity
        - what
        - evidence
        - remedy
        - node
    Check:
      type: object
      properties:
        name:
          type: string
        outcome:
          type: string
          enum:
            - ok
            - problem
            - untested
        detail:
          type: string
          description: Reports what the check saw, or why it could test nothing.
      required:
        - name
        - outcome
        - detail
    FirewallReport:
      type: object
      properties:
        ports:
          type: array
          items:
            $ref: "#/components/schemas/PortReport"
        chains:
          type: array
          items:
            $ref: "#/components/schemas/PassedChain"
        userRules:
          type: number
        obeysInput:
          type: boolean
        directRouting:
          type: boolean
        notes:
          type: array
          items:
            type: string
          description: Further facts that an administrator should know.
        tunnels:
          description: Absent if the host has no tunnels.
          $ref: "#/components/schemas/HostTunnels"
      required:
        - ports
        - chains
        - userRules
        - obeysInput
        - directRouting
        - notes
    PortReport:
      type: object
      properties:
        publish:
          type: string
          description: The published address, such as `0.0.0.0:8080/tcp`.
        container:
          type: string
        network:
          type: string
        target:
          type: string
          description: The container's address, such as `172.17.0.2:80`.
        reach:
          type: array
          items:
            $ref: "#/components/schemas/Reach"
        warnings:
          type: array
          items:
            type: string
          description: Facts that an administrator may not expect.
        taken:
          description: Set if another program has the port, so that it is not published, or not everywhere on this host. The text is the reason if it is known.
          type: string
      required:
        - publish
        - container
        - network
        - target
        - reach
        - warnings
    Reach:
      type: object
      properties:
        who:
          type: string
          enum:
            - containers
            - direct
            - host
            - outside
        verdict:
          type: string
          enum:
            - no
            - rules
            - yes
          description: With `rules`, the rules named in `why` decide.
        why:
          type: string
      required:
        - who
        - verdict
        - why
    PassedChain:
      type: object
      properties:
        hook:
          type: string
          enum:
            - forward
            - input
        families:
          type: array
          items:
            type: number
          description: "The chain's families: IPv4, IPv6 or both."
        name:
          type: string
          description: The chain's name, such as `nft inet firewalld filter_FORWARD` or `iptables-legacy filter FORWARD`.
        policy:
          type: string
          enum:
            - accept
            - drop
          description: The fate of packets that no rule names.
        hasOurRule:
          type: boolean
          description: "For forward chains: whether a rule of ours accepts what Weft allows before others see it."
        opening:
          description: The command that adds such a rule; absent if weftd adds it by itself.
          type: string
        isEmpty:
          type: boolean
      required:
        - hook
        - families
        - name
        - policy
        - hasOurRule
        - isEmpty
    HostTunnels:
      type: object
      properties:
        device:
          type: string
        runsIn:
          anyOf:
            - type: string
              enum:
                - kernel
                - wireguard-go
            - type: "null"
          description: Null while the device does not work.
        fault:
          type: string
          description: Why the device does not work; empty if it does.
        address:
          type: string
          description: The host's tunnel address; empty until the managers have given it one.
        port:
          type: number
        isRelay:
          type: boolean
        isClosed:
          type: boolean
          description: Whether VXLAN packets that come from outside the tunnels are dropped.
        peers:
          type: array
          items:
            $ref: "#/components/schemas/PeerReport"
      required:
        - device
        - runsIn
        - fault
        - address
        - port
        - isRelay
        - isClosed
        - peers
    PeerReport:
      type: object
      properties:
        nodeId:
          type: string
        name:
          type: string
        address:
          type: string
          description: The address by which overlays know the peer's host.
        isDown:
          type: boolean
          description: Whether the managers say that the node is down.
        path:
          type: string
          enum:
            - direct
            - none
            - relayed
            - tcp
        via:
          type: string
          description: The endpoint of a direct path, or the name of the relay.
        latencyMs:
          description: The time there and back, including that of both weftd; null without a path.
          type:
            - number
            - "null"
        mtuBytes:
          description: The largest packet of a container, after VXLAN has taken its part; null without a path.
          type:
            - number
            - "null"
        lastContactMs:
          description: The time since the last response; null if this process has had none.
          type:
            - number
            - "null"
        tried:
          type: array
          items:
            type: string
          description: The endpoints and the names of the relays that are tried.
        relays:
          type: array
          items:
            type: string
      required:
        - nodeId
        - name
        - address
        - isDown
        - path
        - via
        - latencyMs
        - mtuBytes
        - lastContactMs
        - tried
        - relays
    EncryptionResponse:
      type: object
      properties:
        fault:
          description: The reason why this host cannot encrypt; null if it can.
          type:
            - string
            - "null"
        keyTags:
          type: array
          items:
            type: number
          description: The tags of the keys, oldest first. The second key is used for sending.
        keysAgeS:
          description: "The number of seconds since the keys arrived; null: never."
          type:
            - number
            - "null"
        networks:
          type: array
          items:
            type: object
            properties:
              id:
                type: string
              name:
                type: string
              vnis:
                type: array
                items:
                  type: number
              isUp:
                type: boolean
              isGuarded:
                type: boolean
              peers:
                type: array
                items:
                  $ref: "#/components/schemas/EncryptionResponsePeer"
              stoppedOut:
                type: number
              stoppedIn:
                type: number
            required:
              - id
              - name
              - vnis
              - isUp
              - isGuarded
              - peers
              - stoppedOut
              - stoppedIn
      required:
        - fault
        - keyTags
        - keysAgeS
        - networks
    EncryptionResponsePeer:
      type: object
      properties:
        vtep:
          type: string
        isEncrypted:
          type: boolean
        reason:
          type:
            - string
            - "null"
        sendSpi:
          type:
            - number
            - "null"
        receiveSpis:
          type: array
          items:
            type: number
        keyAgeS:
          type:
            - number
            - "null"
        sentPackets:
          type: number
        sentBytes:
          type: number
        receivedPackets:
          type: number
        receivedBytes:
          type: number
        replayed:
          type: number
        unauthentic:
          type: number
      required:
        - vtep
        - isEncrypted
        - reason
        - sendSpi
        - receiveSpis
        - keyAgeS
        - sentPackets
        - sentBytes
        - receivedPackets
        - receivedBytes
        - replayed
        - unauthentic
    VersionReport:
      type: object
      properties:
        version:
          type: number
        services:
          type: array
          items:
            type: string
          description: The names of services that are updated to the new version.
      required:
        - version
        - services
    PathReport:
      type: object
      properties:
        from:
          $ref: "#/components/schemas/PathEnd"
        to:
          $ref: "#/components/schemas/PathEnd"
        tookMs:
          type: number
        findings:
          type: array
          items:
            $ref: "#/components/schemas/Finding"
          description: The first one explains the others; empty if nothing was found.
        checks:
          type: array
          items:
            $ref: "#/components/schemas/Check"
        untried:
          description: The reason why no packets could be sent between them although they should. If this is set, missing findings do not mean that all is well.
          type:
            - string
            - "null"
      required:
        - from
        - to
        - tookMs
        - findings
        - checks
        - untried
    PathEnd:
      type: object
      properties:
        container:
          type: string
        node:
          type: string
      required:
        - container
        - node
    KeyRotationReport:
      type: object
      properties:
        gossip:
          $ref: "#/components/schemas/KeyTags"
        encryption:
          $ref: "#/components/schemas/KeyTags"
        told:
          type: array
          items:
            type: string
          description: The host names of nodes that have the new keys. `away` has those that get them when they return.
        away:
          type: array
          items:
            type: string
      required:
        - gossip
        - encryption
        - told
        - away
    KeyTags:
      type: object
      properties:
        previous:
          type: number
        sending:
          type: number
        next:
          type: number
          description: The newest key. It encrypts after the next rotation.
      required:
        - previous
        - sending
        - next
    FlowsReport:
      type: object
      properties:
        flows:
          type: array
          items:
            $ref: "#/components/schemas/Flow"
        missingNodes:
          type: array
          items:
            $ref: "#/components/schemas/MissingNode"
      required:
        - flows
        - missingNodes
    Flow:
      type: object
      properties:
        from:
          $ref: "#/components/schemas/FlowEnd"
        to:
          $ref: "#/components/schemas/FlowEnd"
        protocol:
          type: string
          description: "`tcp`, `udp`, `sctp`, `icmp` or a number; `dns` for a lookup; empty if the row stands for several."
        port:
          type: number
          description: 0 if there is none.
        side:
          type: string
          enum:
            - clients
            - from
            - to
          description: "The label that gave the verdict: `weft.allow.to`, `.from` or `.clients`."
        verdict:
          type: string
          enum:
            - allowed
            - audited
            - refused
            - unknown
          description: "`unknown` marks connections whose records were dropped."
        connections:
          type: number
          description: New connections; an estimate on networks with more than 100 a second.
        firstSeenMs:
          type: number
          description: Milliseconds since 1970, like `lastSeenMs`.
        lastSeenMs:
          type: number
        needsNoRule:
          description: Set if no rule is suggested for it, as for probes of `weft doctor`.
          type: boolean
      required:
        - from
        - to
        - protocol
        - port
        - side
        - verdict
        - connections
        - firstSeenMs
        - lastSeenMs
    FlowEnd:
      type: object
      properties:
        kind:
          type: string
          enum:
            - address
            - client
            - container
            - domain
            - host
            - many
            - service
          description: "`client` is a caller that is no container, `domain` the name by which a container found an address, and `many` stands for all peers that did not fit into the log."
        name:
          type: string
        stack:
          description: The stack or Compose project, and the service's name in it.
          type: string
        service:
          type: string
        addressClass:
          description: Set for a callee outside the caller's networks.
          type: string
          enum:
            - host
            - private
            - internet
            - special
        aliases:
          description: The other names for which the caller got the same address.
          type: array
          items:
            type: string
        mayHaveName:
          description: Set for an address if some lookups of the caller are not known.
          type: boolean
      required:
        - kind
        - name
    MissingNode:
      type: object
      properties:
        node:
          type: string
        reason:
          type: string
      required:
        - node
        - reason
    ForwardTarget:
      type: object
      properties:
        id:
          type: string
        name:
          type: string
        nodeId:
          type: string
        hostname:
          type: string
      required:
        - id
        - name
        - nodeId
        - hostname
    HttpStatus:
      type: object
      properties:
        isEnabled:
          type: boolean
        routes:
          type: array
          items:
            $ref: "#/components/schemas/RouteReport"
        nodes:
          type: array
          items:
            type: object
            properties:
              name:
                type: string
              isServing:
                type: boolean
              fault:
                type: string
            required:
              - name
              - isServing
              - fault
        pending:
          type: array
          items:
            type: object
            properties:
              command:
                type: string
              notes:
                type: array
                items:
                  type: string
                description: Which of Traefik's settings were read, and which were not.
              routes:
                type: array
                items:
                  $ref: "#/components/schemas/RouteEffect"
            required:
              - command
              - notes
              - routes
          description: The routes that an upgrade has left as they were, with the command that changes them.
      required:
        - isEnabled
        - routes
        - nodes
        - pending
    RouteReport:
      type: object
      properties:
        route:
          type: string
          description: The route, such as `shop.example.com/api`.
        service:
          type: string
        running:
          type: number
        wanted:
          type: number
        certificate:
          type: string
          description: The certificate for HTTPS, such as `automatic, 71 days`, or why there is none.
        leadsTo:
          type: string
          description: The address to which requests are redirected; empty if they are served.
        fault:
          type: string
          description: Why the route is not served; empty if it is.
        faultCode:
          description: "`unknown-entry-point`, or empty for faults without a code. Release 0.2.0 does not send it."
          type: string
      required:
        - route
        - service
        - running
        - wanted
        - certificate
        - leadsTo
        - fault
    RouteEffect:
      type: object
      properties:
        route:
          type: string
        service:
          type: string
        effect:
          type: string
          description: "`opens`, `closes`, `changes`, `stays open` or `stays closed`."
        reason:
          type: string
          description: Why the route is not served afterwards; empty if it is.
      required:
        - route
        - service
        - effect
        - reason
    HttpEnabled:
      type: object
      properties:
        httpPort:
          type: number
        withTraefik:
          type: array
          items:
            type: string
          description: The services whose routes are in Traefik's labels, which are not read.
        unable:
          type: array
          items:
            type: string
          description: The names of nodes that cannot run a proxy.
        untrusted:
          type: array
          items:
            type: string
          description: The ids of nodes that could run one, but are not trusted with the certificates' keys.
        notes:
          type: array
          items:
            type: string
          description: Which of Traefik's settings were read, and which were not.
        routes:
          type: array
          items:
            $ref: "#/components/schemas/RouteEffect"
      required:
        - httpPort
        - withTraefik
        - unable
        - untrusted
        - notes
        - routes
    HttpPreview:
      type: object
      properties:
        notes:
          type: array
          items:
            type: string
          description: Which of Traefik's settings were read, and which were not.
        routes:
          type: array
          items:
            $ref: "#/components/schemas/RouteEffect"
      required:
        - notes
        - routes
    PeerStatus:
      type: object
      properties:
        name:
          type: string
        networks:
          type: array
          items:
            type: string
          description: Their names, with ` (removed)` after those that are gone.
        gateways:
          type: array
          items:
            $ref: "#/components/schemas/GatewayStatus"
      required:
        - name
        - networks
        - gateways
    GatewayStatus:
      type: object
      properties:
        state:
          type: string
          enum:
            - absent
            - failed
            - ready
            - starting
            - unreachable
          description: "`unreachable`: the node has not responded, and `error` says why."
        hostname:
          type: string
        endpoint:
          type: string
          description: The `host:port` in the peer's file.
        error:
          type: string
          description: Why it has failed.
        lastContactMs:
          description: The time since the last handshake, of which a connected peer makes one every two minutes; null if it made none.
          type:
            - number
            - "null"
        from:
          type: string
          description: The address and port from which the peer's packets came last.
      required:
        - state
        - hostname
        - endpoint
        - error
        - lastContactMs
        - from
    PeerProfile:
      type: object
      properties:
        name:
          type: string
        address:
          type: string
        domain:
          type: string
        mtuBytes:
          type: number
        networks:
          type: array
          items:
            type: object
            properties:
              name:
                type: string
              subnets:
                type: array
                items:
                  type: string
            required:
              - name
              - subnets
        gateways:
          type: array
          items:
            type: object
            properties:
              hostname:
                type: string
              endpoint:
                type: string
              publicKey:
                type: string
              resolver:
                type: string
              aliases:
                type: array
                items:
                  type: string
              isPrivate:
                type: boolean
                description: Whether the endpoint is an address that cannot be reached from the internet.
            required:
              - hostname
              - endpoint
              - publicKey
              - resolver
              - aliases
              - isPrivate
      required:
        - name
        - address
        - domain
        - mtuBytes
        - networks
        - gateways
    PolicyList:
      type: object
      properties:
        missingNodes:
          type: array
          items:
            $ref: "#/components/schemas/MissingNode"
        warnings:
          type: array
          items:
            type: string
        entries:
          type: array
          items:
            $ref: "#/components/schemas/PolicyEntry"
      required:
        - missingNodes
        - warnings
        - entries
    PolicyEntry:
      type: object
      properties:
        kind:
          type: string
          enum:
            - container
            - service
        name:
          type: string
        stack:
          type: string
        state:
          type: string
          enum:
            - audited
            - enforced
            - open
        isLocked:
          type: boolean
          description: Whether a lock keeps its rules in force.
        rules:
          type: array
          items:
            $ref: "#/components/schemas/ListedRules"
        refusedConnections:
          type: number
          description: All refused connections, also those that `refusals` leaves out.
        warnings:
          type: array
          items:
            type: string
        refusals:
          type: array
          items:
            $ref: "#/components/schemas/Flow"
      required:
        - kind
        - name
        - state
        - isLocked
        - rules
        - refusedConnections
        - warnings
        - refusals
    ListedRules:
      type: object
      properties:
        side:
          type: string
          enum:
            - clients
            - from
            - to
        list:
          type: string
        note:
          type: string
          description: Empty for its own label. Otherwise `default`, or the network on which the list holds.
      required:
        - side
        - list
        - note
    NetworkReport:
      type: object
      properties:
        labels:
          type: object
          propertyNames:
            type: string
          additionalProperties:
            type: string
          description: The network's policy labels after the change.
        nodes:
          type: array
          items:
            $ref: "#/components/schemas/PolicyNodeStatus"
        warnings:
          type: array
          items:
            type: string
      required:
        - labels
        - nodes
        - warnings
    PolicyNodeStatus:
      type: object
      properties:
        node:
          type: string
        state:
          type: string
          enum:
            - behind
            - enforcing
            - unable
          description: "`unable`: the node cannot enforce policy, so it runs nothing that rules concern."
        reason:
          type: string
      required:
        - node
        - state
        - reason
    LockReport:
      type: object
      properties:
        unprotected:
          type: array
          items:
            type: string
          description: The services of the stack whose rules are not enforced.
      required:
        - unprotected
    CheckReport:
      type: object
      properties:
        verdict:
          type: string
          enum:
            - allowed
            - audited
            - refused
            - unreachable
          description: "`unreachable`: the two share no network."
        network:
          type: string
        steps:
          type: array
          items:
            $ref: "#/components/schemas/CheckStep"
      required:
        - verdict
        - steps
    CheckStep:
      type: object
      properties:
        side:
          type: string
          enum:
            - clients
            - from
            - to
        verdict:
          type: string
          enum:
            - allowed
            - audited
            - refused
        reason:
          type: string
          description: The rule that allows the connection, or the rules that do not.
        remedy:
          description: The label with an entry for the connection, as `NAME=VALUE`, and how to set it.
          type: object
          properties:
            label:
              type: string
            command:
              type: string
          required:
            - label
            - command
      required:
        - side
        - verdict
        - reason
    ModeReport:
      type: object
      properties:
        services:
          type: array
          items:
            type: string
        skippedJobs:
          type: array
          items:
            type: string
          description: The jobs that are unchanged, because a change would run them again.
        nodes:
          type: array
          items:
            $ref: "#/components/schemas/PolicyNodeStatus"
        warnings:
          type: array
          items:
            type: string
        unlocked:
          description: The stacks of these services that have no lock.
          type: array
          items:
            type: string
      required:
        - services
        - skippedJobs
        - nodes
    Suggestion:
      type: object
      properties:
        members:
          type: array
          items:
            $ref: "#/components/schemas/SuggestedLabels"
        sinceMs:
          description: When the first flow was recorded; absent if there is none.
          type: number
        gaps:
          type: array
          items:
            type: string
          description: Why the rules may lack something that has happened.
        unwatched:
          description: Members whose flows are not recorded. They get no labels.
          type: array
          items:
            type: string
        notes:
          description: Remarks on the suggested rules.
          type: array
          items:
            type: string
      required:
        - members
        - gaps
    SuggestedLabels:
      type: object
      properties:
        name:
          type: string
          description: The name in the stack file, or of a container that is in no stack.
        identity:
          type: object
          properties:
            kind:
              type: string
              enum:
                - container
                - service
            id:
              type: string
          required:
            - kind
            - id
        labels:
          type: object
          propertyNames:
            type: string
          additionalProperties:
            type: string
      required:
        - name
        - identity
        - labels
    RebalanceReport:
      type: object
      properties:
        moves:
          type: array
          items:
            $ref: "#/components/schemas/RebalanceMove"
        skipped:
          type: array
          items:
            type: object
            properties:
              service:
                type: string
              why:
                type: string
            required:
              - service
              - why
          description: Services that are left as they are.
      required:
        - moves
        - skipped
    RebalanceMove:
      type: object
      properties:
        service:
          type: string
        slot:
          type: number
        from:
          type: string
          description: The node's host name.
        to:
          type: string
        order:
          type: string
          enum:
            - start-first
            - stop-first
        why:
          type: string
      required:
        - service
        - slot
        - from
        - to
        - order
        - why
    RegistryLogin:
      type: object
      properties:
        registry:
          type: string
        username:
          type: string
        updatedAt:
          type: string
      required:
        - registry
        - username
        - updatedAt
    TasksReport:
      type: object
      properties:
        tasks:
          type: array
          items:
            $ref: "#/components/schemas/ListedTask"
        missingNodes:
          type: array
          items:
            $ref: "#/components/schemas/MissingNode"
      required:
        - tasks
        - missingNodes
    ListedTask:
      type: object
      properties:
        id:
          type: string
        name:
          type: string
          description: Also the name of its container.
        service:
          type: string
        slot:
          description: null in a global service.
          type:
            - number
            - "null"
        node:
          type:
            - string
            - "null"
        containerId:
          type:
            - string
            - "null"
        state:
          type: string
          description: As in Docker's API, such as `pending` or `running`. A node that is down has left it so.
        isStopping:
          type: boolean
          description: Whether the managers want it to end.
        usage:
          anyOf:
            - $ref: "#/components/schemas/TaskUsage"
            - type: "null"
          description: null unless it was requested, the container runs, and its node has answered.
      required:
        - id
        - name
        - service
        - slot
        - node
        - containerId
        - state
        - isStopping
        - usage
    TaskUsage:
      type: object
      properties:
        health:
          type: string
          enum:
            - ""
            - healthy
            - starting
            - unhealthy
          description: Empty without a health check.
        cpuPercent:
          type: number
          description: 100 is one CPU.
        memoryBytes:
          type: number
          description: Without inactive files, as in `docker stats`.
        memoryLimitBytes:
          type: number
          description: The node's memory if the task has no limit.
      required:
        - health
        - cpuPercent
        - memoryBytes
        - memoryLimitBytes
    NodeTraffic:
      type: object
      properties:
        nodeId:
          type: string
        rows:
          type: array
          items:
            $ref: "#/components/schemas/TrafficRow"
          description: The rates, without owners that have no traffic.
      required:
        - nodeId
        - rows
    TrafficRow:
      type: object
      properties:
        owner:
          type: string
          description: The id of the service or of the plain container.
        network:
          type: string
        received:
          type: number
          description: Bytes per second, like `sent`.
        sent:
          type: number
        talks:
          type: array
          items:
            $ref: "#/components/schemas/TrafficFlow"
      required:
        - owner
        - network
        - received
        - sent
    TrafficFlow:
      type: object
      properties:
        peer:
          type: string
          description: The address as the containers see it. For a service it is often its virtual IP.
        port:
          type: number
          description: The port of the side that serves.
        isServed:
          type: boolean
          description: Whether the owner is the side that serves.
        open:
          type: number
          description: The number of open connections.
        ended:
          type: number
          description: Those that ended within the last minute.
        silent:
          type: number
          description: Those that get no response.
        received:
          type: number
          description: Bytes per second on open connections, like `sent`.
        sent:
          type: number
      required:
        - peer
        - port
        - isServed
        - open
        - ended
        - silent
        - received
        - sent
    UnderlayStatus:
      type: object
      properties:
        isEnabled:
          type: boolean
        nodes:
          type: array
          items:
            $ref: "#/components/schemas/NodeTunnels"
      required:
        - isEnabled
        - nodes
    NodeTunnels:
      type: object
      properties:
        nodeId:
          type: string
        name:
          type: string
        tunnels:
          anyOf:
            - $ref: "#/components/schemas/HostTunnels"
            - type: "null"
        unknown:
          type: string
          description: Why the node has not reported its tunnels; empty if it has.
        unknownCode:
          description: "The same for programs: `down`, `opening`, `failed`, or empty. Release 0.2.0 does not send it."
          type: string
      required:
        - nodeId
        - name
        - tunnels
        - unknown
    VolumeStatus:
      type: object
      properties:
        name:
          type: string
        service:
          type: string
        node:
          description: The node with the service's data; null if the next task chooses it.
          type:
            - string
            - "null"
        nodeId:
          type:
            - string
            - "null"
        sizeBytes:
          description: On disk. Only with `size`; null if the node cannot tell.
          type:
            - number
            - "null"
        move:
          anyOf:
            - $ref: "#/components/schemas/VolumeMove"
            - type: "null"
          description: The last move to or from that node.
        taskNode:
          type:
            - string
            - "null"
        otherCopies:
          type: array
          items:
            type: string
          description: The other nodes that have a volume of this name.
        state:
          type: string
          enum:
            - displaced
            - in use
            - pending
            - unused
            - waiting
          description: The task is `waiting` for the node with its data, `pending` for any other reason, or `displaced` to another node.
        reason:
          type: string
          description: The task's message in one of these three states.
      required:
        - name
        - service
        - node
        - nodeId
        - move
        - taskNode
        - otherCopies
        - state
        - reason
    VolumeMove:
      type: object
      properties:
        volumes:
          type: array
          items:
            type: string
          description: The volumes that move together.
        from:
          type: string
        to:
          description: Null if a drain has found no node.
          type:
            - string
            - "null"
        phase:
          type: string
          enum:
            - copying
            - failed
            - moved
            - stopped
          description: The services run while it is `copying`, and are `stopped` for the last changes.
        isDrain:
          type: boolean
          description: Whether a drain has begun it.
        error:
          type: string
          description: Why it has `failed`. After it has `moved`, why the old copies are not set aside yet.
        oldCopies:
          type: array
          items:
            type: string
          description: The names that the volumes were given on the node that they have left.
      required:
        - volumes
        - from
        - to
        - phase
        - isDrain
        - error
        - oldCopies
    Error:
      type: object
      properties:
        message:
          type: string
        code:
          type: string
          enum:
            - invalid
            - unauthenticated
            - forbidden
            - not-found
            - conflict
            - exhausted
            - unavailable
            - unsupported
            - not-modified
            - internal
      required:
        - message

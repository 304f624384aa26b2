import type { Script } from "../../../support/same-commands.ts";

const tags = [
  '{{if eq .Name "tagged"}}{{.Name | upper}}{{else}}other{{end}}',
  '{{index (split .ImageName ":") 0}}/{{title .Name}}/{{truncate .DaemonName 3}}/{{pad .ContainerName 1 2}}',
  '{{json .ContainerArgs}} {{join .ContainerArgs "+"}} {{.ContainerEntrypoint}} {{.Command}} {{.ContainerEnv}}',
  "{{range $k, $v := .ContainerLabels}}{{$k}}={{$v}},{{end}} {{.ContainerLabels.none}} {{len .Config}} {{len .FullID}}",
  '{{index (split .Name ".") 1}}',
];

export const logTags: Script = {
  name: "templates of log tags",
  lines: tags
    .map(
      (tag) =>
        `docker run --name tagged -l b=2 -l a=1 -e A=b --log-opt 'tag=${tag}' toolbox:latest echo a b; docker logs --details tagged; docker rm tagged`,
    )
    .join("\n"),
};

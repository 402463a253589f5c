const client = require("@actions/artifact").default;
const core = require("@actions/core");
const glob = require("@actions/glob");
const fs = require("fs");
const {dirname} = require("path");

const {env} = process;

function commonFolder(paths, files) {
  let folder = files.includes(paths[0]) ? dirname(paths[0]) : paths[0];
  while (folder !== "/" && !paths.every((path) => `${path}/`.startsWith(`${folder}/`))) {
    folder = dirname(folder);
  }
  return folder;
}

// act serves only the current run. Later runs find the artifact through the tests' GitHub server.
async function publish(name, zip) {
  const run = Number(env.GITHUB_RUN_ID);
  const body = JSON.stringify({run, name, content: fs.readFileSync(zip, "base64")});
  const {id} = await (await fetch(`${env.GITHUB_API_URL}/storage`, {method: "POST", body})).json();
  core.setOutput("artifact-id", id);
  core.setOutput("artifact-url", `${env.GITHUB_SERVER_URL}/${env.GITHUB_REPOSITORY}/actions/runs/${run}/artifacts/${id}`);
}

async function upload() {
  const name = core.getInput("name");
  const excludeHiddenFiles = !core.getBooleanInput("include-hidden-files");
  const search = await glob.create(core.getInput("path"), {excludeHiddenFiles, matchDirectories: false});
  const files = await search.glob();
  if (files.length === 0) {
    const report = {error: core.setFailed, warn: core.warning, ignore: core.info};
    return report[core.getInput("if-no-files-found")]("No files were found with the provided path");
  }
  if (env.STAND_IN_UPLOADS_FAIL) throw new Error("Failed to CreateArtifact: the storage quota has been hit");
  const zip = `${env.STAND_IN_ARTIFACTS}/${name}/${name}.zip`;
  if (fs.existsSync(zip) && !core.getBooleanInput("overwrite")) {
    throw new Error("An artifact with this name already exists on the workflow run");
  }
  env.ACTIONS_ARTIFACT_UPLOAD_CONCURRENCY = "1"; // act appends blocks in the order of their arrival
  await client.uploadArtifact(name, files, commonFolder(search.getSearchPaths(), files));
  await publish(name, zip);
}

upload().catch(core.setFailed);

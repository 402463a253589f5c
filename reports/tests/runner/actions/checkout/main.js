const {execFileSync} = require("child_process");

const {env} = process;
const git = (...words) => execFileSync("git", words, {stdio: "inherit"});
const depth = Number(env["INPUT_FETCH-DEPTH"]);
const tracking = env.GITHUB_REF.replace("heads/", "origin/").replace("refs/", "refs/remotes/");
const everything = ["+refs/heads/*:refs/remotes/origin/*", "+refs/tags/*:refs/tags/*"];
const history = depth ? [`--depth=${depth}`] : everything;

git("init", "--quiet");
git("remote", "add", "origin", `${env.GITHUB_SERVER_URL}/${env.GITHUB_REPOSITORY}`);
git("fetch", "--quiet", "--no-tags", env.STAND_IN_ORIGIN, `+${env.GITHUB_REF}:${tracking}`, ...history);
if (env.GITHUB_REF.startsWith("refs/heads/")) {
  git("checkout", "--quiet", "-B", env.GITHUB_REF_NAME, tracking);
} else {
  git("checkout", "--quiet", "--detach", tracking);
}

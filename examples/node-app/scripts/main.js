document.querySelector("h1").textContent = "Reports __VERSION__";

io().on("time", (time, server) => {
  document.querySelector("time").textContent = time;
  document.querySelector("output").textContent = server;
});

document.querySelector("button").addEventListener("click", async () => {
  const item = document.querySelector("ol").appendChild(document.createElement("li"));
  try {
    const { writeReport } = await import("report.js");
    item.textContent = await writeReport();
  } catch (error) {
    item.textContent = error.message;
  }
});

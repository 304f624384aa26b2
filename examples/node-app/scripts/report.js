export async function writeReport() {
  const response = await fetch("/reports", { method: "POST" });
  return `Reports __VERSION__: ${response.ok ? await response.text() : `status ${response.status}`}`;
}

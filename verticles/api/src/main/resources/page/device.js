// What kind of device this is, as far as its browser tells.

const agent = navigator.userAgent;

/** An iPad calls itself a Mac, but no Mac has a touch screen. */
export function deviceName() {
  if (/iPhone/.test(agent)) return "iPhone";
  if (/iPad/.test(agent) || (/Macintosh/.test(agent) && navigator.maxTouchPoints > 1)) return "iPad";
  if (/Android/.test(agent)) return /Mobile/.test(agent) ? "Android phone" : "Android tablet";
  if (/Macintosh/.test(agent)) return "Mac";
  if (/CrOS/.test(agent)) return "Chromebook";
  return /Windows/.test(agent) ? "Windows PC" : "Linux PC";
}

export const isHomeScreenApp = () => matchMedia("(display-mode: standalone)").matches;

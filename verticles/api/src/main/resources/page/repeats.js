// How often an answer may repeat one passage before the swarm takes it for a loop.

const USUAL = 12;
const MOST = 1_000_000;
/** @type {Record<string, number>} A count in words is rounded up, since "hundred" may follow "nine". */
const WORDS = { teen: 19, ty: 99, dozen: 99, hundred: 999, thousand: 9999 };
const COUNT = String.raw`(\d{1,3}[,. ]\d{3}|\d{1,7})|(teen|(?<=twen|thir|for|fif|six|seven|eigh|nine)ty|dozen|hundred|thousand)`;
const UNIT = String.raw`(?:times|copies|repetitions|rows|lines|x|mal|fois|veces|vezes|volte|keer|раза?)(?!\p{L})|[×次遍回번]`;
/** One word may stand between the two, as in "twenty-five times" and "200 empty rows". */
const ASKED = new RegExp(String.raw`(?:${COUNT})(?:[\s-]\p{L}{1,12}\s|[\s-]?)(?:${UNIT})`, "giu");

/** @param {string} question may ask for repeats, as in "Write it 200 times" */
export function mostRepeats(question) {
  let most = USUAL;
  for (const [, digits, word] of question.normalize("NFKC").matchAll(ASKED))
    most = Math.max(most, digits ? Number(digits.replace(/\D/g, "")) : WORDS[word.toLowerCase()]);
  return Math.min(most, MOST);
}

const connection = require("./connection.js");

const [first, second] = [connection(), connection()];
for (const chunk of ["+fi", "rs"]) first(Buffer.from(chunk));
for (const chunk of ["+ot", "he"]) second(Buffer.from(chunk));
console.log(first(Buffer.from("t\r\n")).join());

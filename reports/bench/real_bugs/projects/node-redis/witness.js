const read = require("./connection.js")();
read(Buffer.from("$2\r\n\xc3", "latin1"));
console.log(encodeURI(read(Buffer.from("\xa9\r\n", "latin1"))[0]));

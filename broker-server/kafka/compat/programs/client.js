// kafkajs as a client for round_trip in scenarios.sh.
const fs = require('fs');
const { Kafka, logLevel } = require('kafkajs');

const name = process.env.NAME;
const kafka = new Kafka({ brokers: process.env.BOOTSTRAP.split(','), logLevel: logLevel.WARN });

async function produce() {
  const lines = fs.readFileSync(0, 'utf8').trim().split('\n');
  const messages = lines.map((line) => line.split(':')).map(([key, value]) => ({ key, value }));
  const producer = kafka.producer();
  await producer.connect();
  await producer.send({ topic: name, messages });
  await producer.disconnect();
}

async function consume(count) {
  const consumer = kafka.consumer({ groupId: name });
  await consumer.connect();
  await consumer.subscribe({ topic: name, fromBeginning: true });
  await new Promise((done) => {
    consumer.on(consumer.events.COMMIT_OFFSETS, () => count <= 0 && done());
    consumer.run({
      eachMessage: async ({ message }) => {
        console.log(`${message.key}:${message.value}`);
        count--;
      },
    });
  });
  await consumer.disconnect();
}

process.argv[2] === 'produce' ? produce() : consume(Number(process.argv[3]));

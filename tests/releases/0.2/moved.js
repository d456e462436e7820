import cf from 'cloudfront';

async function handler(event) {
  const location = { value: await cf.kvs().get(event.request.uri) };
  return { statusCode: 301, headers: { location } };
}

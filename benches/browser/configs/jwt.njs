// Checks a JWT with RS256, for which nginx has no directive outside its commercial edition.
import fs from 'fs';

const RS256 = { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' };

async function verify(request) {
  const parts = request.variables.token.split('.');
  if (parts.length !== 3) {
    return request.return(401);
  }
  const file = fs.readFileSync(request.variables.key_file);
  const key = await crypto.subtle.importKey('spki', file, RS256, false, ['verify']);
  const signature = Buffer.from(parts[2], 'base64url');
  const isSigned = await crypto.subtle.verify(RS256, key, signature, `${parts[0]}.${parts[1]}`);
  const claims = JSON.parse(Buffer.from(parts[1], 'base64url').toString());
  const isForUs = claims.iss === 'https://login.example/' && claims.aud === 'shop';
  request.return(isSigned && isForUs && claims.exp > Date.now() / 1000 ? 204 : 401);
}

export default { verify };
